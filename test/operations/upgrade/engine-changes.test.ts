/** What precedes the installation of an engine that no longer admits loopback registries by itself. */
import { expect, test, vi } from 'vitest';

import { changeEngines, engineChanges } from '../../../src/operations/upgrade/engine-changes.ts';

const events = vi.hoisted(() => []);
vi.mock('../../../src/swarm/client/operations.ts', () => ({
  bootstrapAll: async (_access, machines, { only }) => {
    events.push(...only);
    return machines.map(({ name }) => ({ name, ok: true }));
  },
}));

const NODE = { name: 'node1', sshUser: 'root' };

function accessPrinting(stdout) {
  const exec = async () => {
    events.push('script');
    return { code: 0, stdout, stderr: '' };
  };
  const connect = async () => ({ exec, [Symbol.asyncDispose]: async () => {} });
  return { signal: new AbortController().signal, connections: { connect } };
}

test.each([
  ['29.9.3', ['script']],
  ['29.10.2', ['engine-config', 'script']],
])('an upgrade to %s runs %j', async (version, expected) => {
  events.length = 0;
  const changes = new Map([['node1', { package: 'docker-ce', version: `5:${version}-1`, replaces: [] }]]);

  expect(await changeEngines(accessPrinting(version), [NODE], changes)).toMatchObject([{ ok: true }]);
  expect(events).toEqual(expected);
});

test('refuses 29.10 if flags of dockerd would exclude the image store', async () => {
  const offer = 'registries closed\npackage docker-ce\ninstalled 5:28.5.2-1\noffered 5:29.10.2-1\noffered 5:29.9.3-1';
  const plan = (version) => engineChanges({ access: accessPrinting(offer) }, [NODE], version, null);

  await expect(plan('29')).rejects.toMatchObject({ code: 'refused', machine: 'node1' });
  expect((await plan('29.9')).size).toBe(1);
});
