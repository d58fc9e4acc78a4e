/** Every cloud's driver reports a withdrawn size or image in a form that a declared group can tolerate. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';

import { resolveCreateRequests } from '../../src/operations/orders/create-request.ts';
import { SILENT } from '../../src/workspace/listener.ts';
import { Workspace } from '../../src/workspace/workspace.ts';
import { EVERY_CLOUD } from './every-cloud.ts';

test.each([
  ['digitalocean', 's-9vcpu-1gb', 'debian-9-x32'],
  ['ec2', 't3.retired', 'ami-0000000000000dead'],
  ['azure', 'Standard_A1_v2', 'Canonical:UbuntuServer:18.04-LTS:latest'],
  ['hetzner', 'cx22', 'debian-9'],
  ['openstack', 'old.small', 'debian-9'],
])(
  '%s',
  async (name, size, image) => {
    const cloud = await EVERY_CLOUD[name]();
    const cwd = mkdtempSync(path.join(tmpdir(), 'belt-withdrawn-'));
    onTestFinished(() => (vi.unstubAllEnvs(), rmSync(cwd, { recursive: true }), cloud.close()));
    for (const [key, value] of Object.entries(cloud.env)) vi.stubEnv(key, value);
    const block = ['allow_from: [203.0.113.7]', ...cloud.block].join(', ');
    writeFileSync(path.join(cwd, '.belt.yml'), `driver: ${name}\n${name}: { ${block} }\n`);
    const ports = { cwd, env: { ...cloud.env, HOME: cwd }, now: Date.now, signal: new AbortController().signal };
    const ws = new Workspace(ports, SILENT, {}, 'plan');
    const request = async ({ size = '2gb', ...words }, wasApplied = true) =>
      (
        await resolveCreateRequests(
          ws,
          { ranges: ['web1'], timeout: '1m', spot: false, ...words },
          [size],
          wasApplied ? [size] : [],
        )
      )[0];
    expect((await request({})).withdrawn).toBeUndefined();
    expect((await request({ size })).withdrawn).toContain(size);
    expect((await request({ size: '60tb' })).withdrawn).toContain('60tb');
    expect((await request({ image })).withdrawn).toContain(image);
    expect((await request({ image: 'web1@deleted' })).withdrawn).toContain('web1@deleted');
    await expect(request({ image }, false)).rejects.toMatchObject({ code: 'config' });
  },
  600_000,
);
