/** The audit of the bundled packages, with the real npm and a registry on loopback. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { buffer } from 'node:stream/consumers';
import { gunzipSync } from 'node:zlib';
import { expect, onTestFinished, test } from 'vitest';

import { sbom } from '../../src/files/third-party.ts';
import { LOOPBACK_ONLY } from '../shared-cache.ts';

const SCRIPT = path.join(import.meta.dirname, '../../scripts/audit.ts');
const BUNDLED = { '@scope/a': ['1.0.0'], b: ['1.0.0', '2.0.0'] };
const ADVISORY = { id: 1, url: 'about:blank', title: 'Overflow', severity: 'low', vulnerable_versions: '>=2' };

test.each([
  [0, {}, '0 vulnerabilities'],
  [1, { b: [ADVISORY] }, 'Overflow'],
])('asks about every bundled version, and exits with %i', async (code, advisories, text) => {
  let asked;
  const registry = createServer(async (request, response) => {
    if (!request.url.endsWith('/advisories/bulk')) return response.writeHead(404).end('{}');
    asked = JSON.parse(gunzipSync(await buffer(request)));
    response.end(JSON.stringify(advisories));
  }).listen(0, '127.0.0.1');
  await once(registry, 'listening');
  const cwd = mkdtempSync(path.join(tmpdir(), 'belt-audit-test-'));
  onTestFinished(() => {
    registry.close();
    rmSync(cwd, { recursive: true });
  });

  const components = Object.entries(BUNDLED).flatMap(([name, all]) => all.map((version) => ({ name, version })));
  mkdirSync(path.join(cwd, 'dist'));
  writeFileSync(path.join(cwd, 'dist/sbom.cdx.json'), JSON.stringify(sbom('belt', '1.0.0', components)));
  const url = `http://127.0.0.1:${registry.address().port}`;
  const env = { PATH: process.env.PATH, HOME: cwd, npm_config_registry: url, ...LOOPBACK_ONLY };
  const result = await new Promise((resolve) => {
    execFile(process.execPath, [SCRIPT], { cwd, env }, (error, stdout) => resolve([error?.code ?? 0, stdout]));
  });

  expect(result).toEqual([code, expect.stringContaining(text)]);
  expect(asked).toEqual(BUNDLED);
});
