/** The cleanup of a drill's machine on a real engine, which the test can make unreachable. */
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { connect as connectTo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { pipeline } from 'node:stream';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';

import { connect, createDriver } from '../../drivers/docker/driver.ts';
import { clusterFilter } from '../../drivers/docker/machine.ts';
import { socketPath } from '../../drivers/docker/options.ts';
import { createParts } from '../../drivers/docker/unused-network.ts';
import { replaceFileSync } from '../../src/files/atomic-file.ts';
import { removeStaleSandboxes, withSandbox } from '../../src/operations/recovery/drill/sandbox.ts';
import { createMachines } from '../../src/operations/orders/create-machines.ts';
import { resolveCreateRequest } from '../../src/operations/orders/create-request.ts';
import { completeListener } from '../../src/workspace/listener.ts';
import { newCluster } from '../../src/workspace/new-cluster.ts';
import { Workspace } from '../../src/workspace/workspace.ts';
import { clear, OPTIONS, skipReason } from './stage.ts';

/** Forwards a socket to the engine until it is disposed of. */
async function forwardEngine(socket) {
  const clients = [];
  const server = createServer((client) => {
    clients.push(client);
    pipeline(client, connectTo(socketPath(OPTIONS, process.env)), client, () => undefined);
  });
  await once(server.listen(socket), 'listening');
  return {
    [Symbol.dispose]() {
      server.close();
      for (const client of clients) client.destroy();
    },
  };
}

describe.skipIf(skipReason !== null)("the cleanup of a drill's machine", () => {
  const { signal } = new AbortController();
  let folder;
  let socket;
  let warnings;
  let ws;
  let tag;

  const sandboxes = () => readdirSync(folder).filter((name) => name.startsWith('belt-drill-'));
  const containers = () => connect(OPTIONS).listContainers({ all: true, filters: clusterFilter(tag) });
  const remains = async () => ({
    folders: sandboxes().length,
    containers: (await containers()).length,
    networks: (await connect(OPTIONS).listNetworks({ filters: clusterFilter(tag) })).length,
  });

  async function createMachine(sandbox) {
    const named = sandbox.with({ cluster: 'drill-cleanup' });
    const settle = () => replaceFileSync(path.join(named.home.folder, 'drill-cleanup/config.yml'), 'driver: docker\n');
    await newCluster(named.home, 'drill-cleanup', named.command, named.ports, { settle });
    tag = named.cluster().tag;
    const request = await resolveCreateRequest(named, { size: '1gb', ranges: ['drill0'], spot: false, timeout: '5m' });
    expect((await createMachines(named, request, { wait: false, rollback: false })).failure).toBeNull();
  }

  beforeEach(() => {
    folder = mkdtempSync(path.join(tmpdir(), 'belt-e2e-'));
    vi.stubEnv('TMPDIR', folder);
    socket = path.join(folder, 'docker.sock');
    warnings = [];
    const ports = { cwd: folder, env: { ...process.env, DOCKER_HOST: `unix://${socket}` }, now: Date.now, signal };
    ws = new Workspace(ports, completeListener({ tell: (event) => warnings.push(event) }), {}, 'backup drill');
  });
  afterEach(async () => {
    vi.unstubAllEnvs();
    await clear(createDriver(OPTIONS), tag);
    rmSync(folder, { recursive: true });
  });

  test('reports a machine that it cannot remove, and the next drill removes it', async () => {
    await withSandbox(ws, async (sandbox) => {
      using _engine = await forwardEngine(socket);
      await createMachine(sandbox);
    });
    expect(await remains()).toEqual({ folders: 1, containers: 1, networks: 1 });
    expect(warnings).toMatchObject([{ code: 'left_behind', message: expect.stringContaining(sandboxes()[0]) }]);

    using _engine = await forwardEngine(socket);
    await removeStaleSandboxes(ws);
    expect(await remains()).toEqual({ folders: 0, containers: 0, networks: 0 });
    expect(warnings).toHaveLength(1);
  });

  test('removes the network that an interrupted removal has left, but not that of a stopped machine', async () => {
    using _engine = await forwardEngine(socket);
    await withSandbox(ws, async (sandbox) => {
      await createMachine(sandbox);
      const container = connect(OPTIONS).getContainer((await containers())[0].Id);
      const parts = createParts(connect(OPTIONS));
      await container.stop({ t: 0 });
      expect(await parts.find(tag, signal)).toEqual({ parts: [], down: [] });

      await container.remove({ v: true });
      expect((await parts.find(tag, signal)).parts).toMatchObject([{ kind: 'network', state: 'unused' }]);
    });
    expect(await remains()).toEqual({ folders: 0, containers: 0, networks: 0 });
    expect(warnings).toEqual([]);
  });
});
