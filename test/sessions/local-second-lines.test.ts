/**
 * Lines typed in the wrong order, twice, or about names nobody has, on a real swarm of `local`: nothing is lost by
 * them, and each is told what it is about.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';

import { createAuthority, exportKey } from '../../src/certs/authority.ts';
import { splitPem } from '../../src/certs/identity.ts';
import { CrashSite, type Ended, MAIN } from '../crash/crash.ts';

const site = new CrashSite();

afterAll(() => site.end());

const belt = (line: string): Promise<Ended> => site.belt(line.split(' '));
const done = (line: string): Promise<string> => site.done(line);
/** A line that did nothing. */
async function refused(line: string, code: number, why: string): Promise<void> {
  expect({ line, ...(await belt(line)) }).toMatchObject({
    line,
    code,
    stdout: '',
    stderr: expect.stringContaining(why) as string,
  });
}
const file = (name: string): string => path.join(site.folder, '.belt', 'default', name);
const roots = (): string[] => splitPem(readFileSync(file('ca.crt'), 'utf8'));

describe('before there is a swarm', { timeout: 60_000 }, () => {
  test('nothing of a new CA is made', async () => {
    await done('create 512mb mg[0:2] --region a,b,c');
    await refused('certs rotate', 1, 'has no swarm yet');
    expect([roots().length, existsSync(file('ca.crt.next'))]).toEqual([1, false]);
  });

  test('there is nothing to rebuild', async () => {
    await refused('swarm rebuild --yes', 1, 'has no swarm yet');
  });
});

describe('a swarm of three', { timeout: 120_000 }, () => {
  test('rotates to a CA that its nodes trusted from the start, as one made before the swarm', async () => {
    const { body } = JSON.parse(readFileSync(file('state.json'), 'utf8')) as { body: { cluster: { id: string } } };
    const early = createAuthority(body.cluster.id, Date.now(), 2);
    writeFileSync(file('ca.key.next'), exportKey(early), { mode: 0o600 });
    writeFileSync(file('ca.crt.next'), early.certificate, { mode: 0o600 });
    appendFileSync(file('ca.crt'), early.certificate);
    await done('swarm form 3/3 mg[0:2]');
    await done('create 512mb node1 node2');
    await done('swarm join mg0 node1');
    await done('certs rotate');
    expect(roots().map((root) => root.trim())).toEqual([early.certificate.trim()]);
    await done('swarm nodes');
    await done('swarm label node1 after=rotation');
  });

  test('init of a manager finds it done, whoever leads', async () => {
    const already = (name: string): string => `${name}: This node is already part of the swarm as a manager.\n`;
    for (const name of ['mg0', 'mg1', 'mg2']) expect(await done(`swarm init ${name}`)).toBe(already(name));
  });

  test('a name that no node has ends a line before anything is done', async () => {
    for (const line of ['swarm promote nope node1', 'swarm demote mg1 nope', 'swarm availability drain node1 nope'])
      await refused(line, 1, 'Node nope not found in the swarm. Nothing was changed.');
    const nodes = JSON.parse(await done('swarm nodes --json')) as {
      name: string;
      role: string;
      availability: string;
    }[];
    expect(nodes.map(({ name, role, availability }) => `${name} ${role} ${availability}`)).toEqual([
      'mg0 manager active',
      'mg1 manager active',
      'mg2 manager active',
      'node1 worker active',
    ]);
  });

  test('labels are named', async () => {
    expect(await done('swarm label node1 disk=ssd rack=4 after-')).toBe('node1: disk=ssd, rack=4, removed after\n');
    expect(await done('swarm label node1 disk=ssd after-')).toBe('node1: disk=ssd, removed after (unchanged)\n');
  });

  test('the journal is followed from its last line on, until Ctrl-C', async () => {
    const child = spawn(process.execPath, [MAIN, 'swarm', 'journal', '-f', '-n', '1'], {
      cwd: site.folder,
      env: site.env,
    });
    let told = '';
    child.stdout.on('data', (part: Buffer) => (told += part.toString()));
    const heard = async (words: RegExp): Promise<void> => {
      while (!words.test(told)) await once(child.stdout, 'data');
    };
    await heard(/ label /);
    await done('swarm drain node1');
    await heard(/ drain .* done /);
    child.kill('SIGINT');
    expect(await once(child, 'exit')).toEqual([0, null]);
    // A look may fall between the drain's beginning and its end, and tells of both then.
    const rows = new Set(told.match(/^\S+ \S+ +(\w+)/gm)?.map((row) => row.split(/ +/)[2]));
    expect([...rows]).toEqual(['label', 'drain']);
    await done('swarm activate node1');
  });

  test('a machine without an agent is no node, and leaving says so', async () => {
    expect(await done('swarm leave --yes node2')).toBe('node2: not in the swarm\n');
    await refused('swarm label node2 a=b', 1, 'next: belt swarm join mg0 node2');
    await refused('certs renew node2', 1, 'node2 has no agent yet\nnext: belt bootstrap node2');
  });

  test("an operator's earlier certificate goes on until it is revoked by its number, and nobody else's is", async () => {
    expect((await belt('certs operator alice')).stderr).not.toContain('earlier certificate');
    const { code, stderr } = await belt('certs operator alice');
    const [, serial] =
      /^An earlier certificate of alice stays valid until .*\. To revoke it, run: belt certs revoke ([0-9a-f]+)$/m.exec(
        stderr,
      ) ?? [];
    expect([code, serial]).toEqual([0, expect.any(String)]);
    expect(await done(`certs revoke ${serial}`)).toBe(`${serial}: revoked ${serial}\n`);
    expect(await done('certs revoke alice')).toMatch(/^alice: revoked [0-9a-f]+\n$/);
    expect(await done('certs revoke alice')).toBe('alice: nothing to revoke\n');
    await refused('certs revoke alcie', 1, 'belt certs ls');
    await refused('certs operator --out elsewhere', 2, 'belt certs operator NAME --out DIRECTORY');
  });

  test('certificates are listed by role and name', async () => {
    const listed = (JSON.parse(await done('certs ls --json')) as { role: string; name: string }[]).map(
      ({ role, name }) => `${role} ${name}`,
    );
    expect([...new Set(listed)].filter((row) => !row.startsWith('operator '))).toEqual([
      'ca belt CA 2',
      'manager mg0',
      'manager mg1',
      'manager mg2',
      'worker node1',
      'machine mg0',
      'machine mg1',
      'machine mg2',
      'machine node1',
    ]);
    expect(listed.filter((row) => row.startsWith('operator ')).slice(0, 2)).toEqual([
      'operator alice',
      'operator alice',
    ]);
  });

  test('a node that has left is no problems found, and one that was taken out while it was off is', async () => {
    await done('swarm remove --yes node1');
    expect(await done('doctor')).toContain('no problems found');
    expect(await done('certs ls')).toMatch(/^node1 +machine .* valid/m);
    // Once the operator's side has heard whose certificates are revoked.
    await done('certs operator bob');
    expect((await belt('certs revoke bob')).stderr).toBe('');
    expect((await belt('network --check')).code).toBe(0);
    await done('swarm join mg0 node1');
    await done('stop node1');
    await done('swarm remove --yes node1');
    await done('start node1');
    await expect.poll(async () => (await belt('doctor')).stdout, { timeout: 20_000 }).toMatch(/^lost node +node1 /m);
    await done('swarm leave --yes node1');
    expect(await done('network apply')).toBe('Firewall rules and addresses are up to date\n');
    await done('swarm join mg0 node1');
  });

  test('managers are found again where what was remembered of them is lost', async () => {
    rmSync(file('agents.json'));
    await refused('kill mg0 mg1', 5, 'Killing mg0, mg1 would lose quorum: 1 of 3 managers reachable, 2 needed');
    rmSync(file('agents.json'), { force: true });
    expect(await done('swarm status')).toMatch(/Managers: 3 of 3 reachable/);
  });

  test('a CA is replaced from a folder whose managers are mostly gone, once the operator says who manages', async () => {
    const book = JSON.parse(readFileSync(file('agents.json'), 'utf8')) as { managers: object[] };
    const gone = ['a', 'b', 'c', 'd'].map((id) => ({ name: `gone${id}`, id: id.repeat(32), address: '127.0.0.1:1' }));
    writeFileSync(file('agents.json'), JSON.stringify({ ...book, managers: [...book.managers, ...gone] }));
    await refused('certs rotate', 5, 'Send the new CA key to mg[0:2]?');
    expect(existsSync(file('ca.crt.next'))).toBe(false);
    await done('certs rotate --yes');
    await done('certs rotate');
  });

  test('what was replaced or removed is no mistake when the line is typed again', async () => {
    for (const line of ['swarm replace --yes mg2 node1', 'swarm remove --yes --destroy mg2']) {
      await done(line);
      expect(await done(line)).toBe('Nothing to do\n');
    }
    await refused('swarm replace --yes mg2 mg0', 1, 'Node mg2 not found in the swarm. Nothing was changed.');
  });
});
