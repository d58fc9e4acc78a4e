import { execFileSync, spawnSync } from 'node:child_process';
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';

import { wireguardText } from '../../../src/swarm-agent/mesh/peers.ts';
import { rulesText } from '../../../src/swarm-agent/mesh/wireguard.ts';
import { readTemplate } from '../../../src/files/template.ts';

test('restricts Docker’s ports to the mesh, except during a migration', () => {
  const closed = rulesText(4789, null);
  expect(closed).toContain('iifname != "belt0" tcp dport { 2377, 7946 } drop');
  expect(closed).toContain('iifname != "belt0" udp dport { 7946, 4789 } drop');
  expect(closed).not.toContain('snat');
  const open = rulesText(4789, '100.71.0.3');
  expect(open).not.toContain('iifname != "belt0" tcp dport');
  expect(open).toContain('oifname "belt0" ip saddr != 100.71.0.3 snat ip to 100.71.0.3');
  // In both cases, no other port of the machine is reachable over the mesh.
  for (const rules of [closed, open]) expect(rules).toMatch(/udp dport \{ 7946, 4789 \} accept\n {4}drop\n/);
});

/** The machine's script runs in a network namespace, with `lo` in place of `belt0`. */
const hasNamespaces = spawnSync('unshare', ['-rn', 'ip', 'link', 'show', 'lo']).status === 0;

test.runIf(hasNamespaces)('restores an interface that was switched off, flushed rules and a removed peer', () => {
  const folder = mkdtempSync(join(tmpdir(), 'belt-mesh-'));
  try {
    const program = readTemplate('mesh/mesh.sh')
      .replaceAll('belt0', 'lo')
      .replace('files=/var/lib/belt/mesh', `files=${folder}`)
      .replace(/^PATH=/m, `PATH=${folder}:`);
    for (const [name, text] of [
      ['mesh', program],
      ['nft', `#!/bin/sh\ncase $1 in -f) cp $2 ${folder}/table ;; *) cat ${folder}/table ;; esac\n`],
      ['wg', `#!/bin/sh\ncase $1 in show) cat ${folder}/peers ;; *) printf 'b=\\na=\\n' >${folder}/peers ;; esac\n`],
    ] as const) {
      writeFileSync(join(folder, name), text);
      chmodSync(join(folder, name), 0o755);
    }
    writeFileSync(join(folder, 'address'), '100.71.0.3/16\n');
    const peers = ['a=', 'b='].map((key) => ({ address: '100.71.0.9', key, endpoint: null, keepsAlive: false }));
    writeFileSync(join(folder, 'lo.conf'), wireguardText('own=', peers));
    writeFileSync(join(folder, 'mtu'), '1420\n');
    writeFileSync(join(folder, 'rules.nft'), rulesText(4789, null));
    writeFileSync(join(folder, 'flushed'), 'table inet belt {\n\tchain input {\n\t}\n}\n');
    const script = `cd ${folder}; ./mesh set; ./mesh keep; echo as it was; ip link set dev lo down; ./mesh keep; ./mesh keep
      ip -o -4 address show dev lo up | grep -c 100.71.0.3/16
      cp flushed table; ./mesh keep; ./mesh keep
      ./mesh keep peers; echo a= >peers; ./mesh keep; echo unseen; ./mesh keep peers; ./mesh keep peers`;
    expect(execFileSync('unshare', ['-rn', 'sh', '-ec', script], { encoding: 'utf8' })).toBe(
      'as it was\nchanged\n1\nchanged\nunseen\nchanged\n',
    );
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test('wg gets its configuration through a pipe, because AppArmor denies it files outside /etc/wireguard', () => {
  const folder = mkdtempSync(join(tmpdir(), 'belt-mesh-'));
  try {
    const program = readTemplate('mesh/mesh.sh')
      .replace(/^there\(\).*/m, 'there() { :; }')
      .replace('files=/var/lib/belt/mesh', `files=${folder}`)
      .replace(/^PATH=/m, `PATH=${folder}:`);
    const wg = `[ -p "$3" ] || { echo 'fopen: Permission denied' >&2; exit 1; }; cat "$3" >${folder}/synced`;
    for (const [name, text] of Object.entries({ mesh: program, wg, nft: '', ip: '' }))
      writeFileSync(join(folder, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
    const config = wireguardText('own=', [{ address: '100.71.0.9', key: 'a=', endpoint: null, keepsAlive: false }]);
    for (const [name, text] of Object.entries({ address: '100.71.0.3/16\n', mtu: '1420\n', 'belt0.conf': config }))
      writeFileSync(join(folder, name), text);
    const synced = () => readFileSync(join(folder, 'synced'), 'utf8').trim();
    execFileSync(join(folder, 'mesh'), ['set']);
    expect(synced()).toBe(config.trim());
    // An empty configuration would remove every peer.
    rmSync(join(folder, 'belt0.conf'));
    expect([spawnSync(join(folder, 'mesh'), ['set']).status, synced()]).toEqual([1, config.trim()]);
  } finally {
    rmSync(folder, { recursive: true });
  }
});
