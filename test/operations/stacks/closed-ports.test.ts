/** The warning about published ports that a cloud firewall blocks. */
import { afterAll, beforeAll, expect, test } from 'vitest';

import { closedPortWarnings } from '../../../src/operations/stacks/closed-ports.ts';
import { SILENT } from '../../../src/workspace/listener.ts';
import { Workspace } from '../../../src/workspace/workspace.ts';
import { ec2Fixture } from '../../cli/cloud-fixture.ts';
import type { Stage } from '../../cli/line.ts';
import { type Ec2Fake, startEc2 } from '../../fakes/ec2/service.ts';
import { convert } from '../../planning/stacks/project.ts';

let fake: Ec2Fake;
let on: Stage;
beforeAll(async () => {
  fake = await startEc2();
  on = ec2Fixture(fake, ['eu-west-1']);
  for (const line of ['create 512mb node1', 'cluster update open=80'])
    expect(await on.belt(...line.split(' '))).toMatchObject({ exit: 0 });
}, 60_000);
afterAll(async () => {
  on[Symbol.dispose]();
  await fake.close();
});

function warningsFor(...ports: object[]) {
  const ws = new Workspace(
    { cwd: on.folder, env: on.env, now: Date.now, signal: on.stop.signal },
    SILENT,
    {},
    'deploy',
  );
  return closedPortWarnings(ws, convert({ ports: ports.map((port) => ({ target: 80, ...port })) }).file);
}

test('an open or unpublished port gets no warning', async () => {
  expect(await warningsFor({ published: '80' }, {})).toEqual([]);
});

test('closed ports are named with a command that opens them and keeps the others open', async () => {
  const ports = [{ published: '80' }, { published: '8080' }, { published: '80', protocol: 'udp' }];
  const [warning = ''] = await warningsFor(...ports);
  expect(warning).toContain('port 8080, 80/udp.');
  const [, update = ''] = /run: belt (.*) \(with a cluster file/.exec(warning) ?? [];
  expect(await on.belt(...update.split(' '))).toMatchObject({ exit: 0 });
  expect(await warningsFor(...ports)).toEqual([]);
});
