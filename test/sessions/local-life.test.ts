/** A swarm's life on `local`, line by line as one would type it: real SSH, real agents, processes that are killed. */
import { afterAll, describe, expect, test } from 'vitest';

import { CrashSite, type Ended } from '../crash/crash.ts';

const site = new CrashSite();

afterAll(() => site.end());

/** Runs a line of words without blanks in them. */
const belt = (line: string): Promise<Ended> => site.belt(line.split(' '));
const done = (line: string): Promise<string> => site.done(line);

interface Node {
  readonly name: string;
  readonly role: string;
  readonly status: string;
  readonly labels: Readonly<Record<string, string>>;
}
const nodes = async (): Promise<Node[]> => JSON.parse(await done('swarm nodes --json')) as Node[];
/** Asks until it is so; each question is an event of its own, and the test's time is the deadline. */
async function until(line: string, wanted: (ended: Ended) => boolean): Promise<void> {
  while (!wanted(await belt(line)));
}

describe('a swarm of five managers over three datacenters', { timeout: 120_000 }, () => {
  test('is bootstrapped, formed and joined; a second time nothing changes', async () => {
    await done('create 512mb mg[0:4] --region a,b,c');
    await done('create 512mb node[1:2] --region a,b');
    expect(await done('bootstrap --dry-run mg0')).toMatch(/^mg0: would link Node\.js, install the agent/);
    expect(await done('bootstrap mg[0:4]')).toMatch(/^mg\[0:4\]: done: .*\n$/);
    expect(await done('bootstrap mg[0:4]')).toBe('mg[0:4]: nothing to do\n');

    expect((await done('swarm form 5/3 mg[0:4]')).split('\n')[0]).toBe(
      'mg0: Swarm initialized: this node is now a manager.',
    );
    expect((await done('swarm form 5/3 mg[0:4]')).match(/already part of the swarm as a manager/g)).toHaveLength(5);
    expect(await done('swarm join mg1 node[1:2]')).toBe(
      'node1: This node joined a swarm as a worker.\nnode2: This node joined a swarm as a worker.\n',
    );
    expect(await done('swarm join mg1 node[1:2]')).toMatch(
      /^node1: This node is already part of the swarm as a worker\./,
    );

    expect((await nodes()).map(({ name, role, status }) => [name, role, status])).toEqual([
      ...['mg0', 'mg1', 'mg2', 'mg3', 'mg4'].map((name) => [name, 'manager', 'ready']),
      ['node1', 'worker', 'ready'],
      ['node2', 'worker', 'ready'],
    ]);
    // A busy computer may elect another leader at any time, and the workers then have to reconnect.
    let [status, summary]: Record<string, unknown>[] = [];
    do {
      status = JSON.parse(await done('swarm status --json')) as Record<string, unknown>;
      [summary] = JSON.parse(await done('cluster ls --json')) as Record<string, unknown>[];
    } while (summary?.['leader'] !== status['leader'] || status['workers'].ready < 2 || summary['ready'] < 7);
    expect(Object.keys(status)).toEqual(
      expect.arrayContaining(['leader', 'term', 'managers', 'workers', 'quorum', 'reachable', 'tolerates', 'warnings']),
    );
    expect(summary).toMatchObject({
      cluster: 'default',
      managers: ['mg0', 'mg1', 'mg2', 'mg3', 'mg4'],
      ready: 7,
      total: 7,
    });
    expect(status).toMatchObject({ quorum: 3, reachable: 5, workers: { ready: 2, total: 2 }, tolerates: { nodes: 2 } });
  });

  test("the certificate that made the swarm can be revoked by its operator's name, and another be made", async () => {
    const own = (JSON.parse(await done('certs ls --json')) as { role: string; name: string; serial: string }[]).find(
      ({ role }) => role === 'operator',
    );
    expect((await belt(`certs revoke ${own?.name}`)).code).toBe(5);
    expect(await done(`certs revoke ${own?.name} --yes`)).toBe(`${own?.name}: revoked ${own?.serial}\n`);
    expect(await belt('swarm nodes')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('is revoked') as string,
    });
    expect((await belt('certs operator')).stderr).toBe('');
    await done('swarm nodes');
  });

  test('lets a frozen machine go on when it is started', async () => {
    await done('pause mg4');
    await done('start mg4');
    expect(await done('bootstrap mg4')).toBe('mg4: nothing to do\n');
    await until(
      'swarm status --json',
      ({ code, stdout }) => code === 0 && (JSON.parse(stdout) as { reachable: number }).reachable === 5,
    );
  });

  test('writes with two managers killed, refuses to lose the third, and says so when it is lost', async () => {
    await done('kill mg0 mg1');
    await until('swarm label node1 after=two', ({ code }) => code === 0);
    expect(await belt('kill mg2')).toMatchObject({
      code: 5,
      stderr: expect.stringContaining('Killing mg2 would lose quorum: 2 of 5 managers reachable, 3 needed'),
    });
    await done('kill --force mg2');
    for (const line of [
      'swarm status',
      'swarm label node1 never=seen',
      'swarm token worker',
      'swarm promote node1',
      'swarm join mg4 node2',
      'swarm nodes',
      'certs ls',
    ]) {
      const { code, stderr } = await belt(line);
      expect([line, code, stderr.includes('2 of 5 managers reachable, 3 needed')]).toEqual([line, 5, true]);
    }
    const { stdout, stderr } = await belt('swarm nodes --json');
    expect(stderr).toContain('Showing the last known state');
    expect((JSON.parse(stdout) as Node[]).map(({ status }) => status)).toEqual(
      Array.from({ length: 7 }, () => 'unknown'),
    );
    await done('start mg[0:2]');
    await until(
      'swarm status --json',
      ({ code, stdout: text }) => code === 0 && (JSON.parse(text) as { reachable: number }).reachable === 5,
    );
    expect((await nodes()).find(({ name }) => name === 'node1')?.labels).toEqual({ after: 'two' });
  });

  test('is rebuilt when three of five are gone for good, by machines that are there and by ones made again', async () => {
    for (const makes of [false, true]) {
      const managers = (await nodes()).filter(({ role }) => role === 'manager').map(({ name }) => name);
      await done(`rm --yes --force ${managers.slice(0, 3).join(' ')}`);
      expect((await belt('swarm status')).code).toBe(5);
      expect((await belt('swarm rebuild')).code).toBe(5);
      const spare = makes ? managers.slice(0, 3) : ['new0', 'new1', 'new2'];
      if (!makes) await done(`create 512mb ${spare.join(' ')} --region a,b,c`);
      const said = await done(`swarm rebuild --yes ${makes ? '--create' : `--managers ${spare.join(',')}`}`);
      expect(said).toMatch(/Rebuilt the swarm from the state on \w+/);
      expect(await done('swarm rebuild --yes')).toMatch(/has a quorum \(leader .*\), so no rebuild is needed/);
      const now = await nodes();
      expect(
        now
          .filter(({ role }) => role === 'manager')
          .map(({ name }) => name)
          .sort(),
      ).toEqual([...managers.slice(3), ...spare].sort());
      await until(
        'swarm nodes --json',
        ({ code, stdout }) => code === 0 && (JSON.parse(stdout) as Node[]).every(({ status }) => status === 'ready'),
      );
      expect((await nodes()).find(({ name }) => name === 'node1')?.labels).toEqual({ after: 'two' });
    }
  });

  test('takes back by itself a majority that was off while it was rebuilt', async () => {
    const managers = (await nodes()).filter(({ role }) => role === 'manager').map(({ name }) => name);
    const off = managers.slice(0, 3);
    await done(`kill --force ${off.join(' ')}`);
    const { stderr } = await belt('swarm rebuild --yes');
    expect(stderr).toContain('did not respond and missed the rebuild. Managers rejoin automatically');
    expect((await belt('swarm rebuild --create --yes')).stderr).toMatch(/did not respond\. .* run belt start /);
    await until('swarm status --json', ({ stdout }) => off.every((name) => stdout.includes(`"node/${name}"`)));
    expect((await belt('swarm status')).stderr).not.toContain('Unreachable workers');
    expect((await belt('doctor --fail-on warning')).stdout).toContain('next: belt recover');
    await done('swarm label node1 since=rebuild');
    await done(`start ${off.join(' ')}`);
    await until(
      'swarm status --json',
      ({ code, stdout }) => code === 0 && (JSON.parse(stdout) as { reachable: number }).reachable === 5,
    );
    await until(
      'swarm nodes --json',
      ({ code, stdout }) => code === 0 && (JSON.parse(stdout) as Node[]).every(({ status }) => status === 'ready'),
    );
    expect((await nodes()).find(({ name }) => name === 'node1')?.labels).toEqual({ after: 'two', since: 'rebuild' });
  });

  test('forgets nodes whose machines are destroyed, as long as the managers can be told', async () => {
    await done('create 512mb extra --region a');
    await done(`swarm join ${(await nodes())[0]?.name ?? ''} extra`);
    await done('rm --yes extra');
    expect((await nodes()).some(({ name }) => name === 'extra')).toBe(false);
  });

  test('changes roles, tokens and certificates, and lets nodes go', async () => {
    expect(await done('swarm promote node1')).toBe('node1: is now a manager\n');
    expect(await done('swarm promote node1')).toBe('node1: was already a manager\n');
    expect(await done('swarm demote node1')).toBe('node1: is now a worker\n');
    expect(await done('swarm availability drain node1')).toBe('node1: drain\n');
    const [before, after] = [await done('swarm token worker'), await done('swarm token --rotate worker')];
    expect(before).toMatch(/^BELT-1-[0-9a-f]{64}-[a-z2-7]{32}\n$/);
    expect(after).not.toBe(before);
    expect(await done('certs renew node1')).toMatch(/^node1: renewed until 20/);
    expect(await done('certs rotate')).toMatch(/^Replaced the CA/);
    expect(await done('swarm token worker')).not.toBe(after);
    expect(await done('swarm leave --yes node2')).toBe('node2: left the swarm\n');
    expect(await done('swarm leave --yes node2')).toBe('node2: not in the swarm\n');
    expect((await nodes()).some(({ name }) => name === 'node2')).toBe(false);
    // It is given another certificate on the way.
    expect(await belt('swarm join node1 node2')).toMatchObject({
      code: 5,
      stderr: expect.stringMatching(/node1 is not a manager\nnext: belt swarm join \w+ node2\n/),
    });
    const manager = (await nodes())[0]?.name ?? '';
    expect((await belt(`swarm join node1,${manager} node2`)).stderr).toContain(
      `next: belt swarm join ${manager} node2\n`,
    );
    expect(await done(`swarm join ${manager} node2`)).toBe('node2: This node joined a swarm as a worker.\n');
  });

  test('ends when everybody leaves, and can be formed anew', async () => {
    const all = (await nodes()).map(({ name }) => name);
    expect((await belt(`swarm leave --yes ${all.join(' ')}`)).code).toBe(5);
    await done(`swarm leave --yes --force ${all.join(' ')}`);
    expect((await belt('swarm nodes')).stderr).toContain('has no swarm yet');
    expect((await done(`swarm init ${all[0]}`)).trim()).toBe(
      `${all[0]}: Swarm initialized: this node is now a manager.`,
    );
    expect((await nodes()).map(({ name }) => name)).toEqual([all[0]]);
  });
});
