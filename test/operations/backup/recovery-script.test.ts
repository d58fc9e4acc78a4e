/** The recovery script includes values from a backup, which managers write. No value may inject a command. */
import { expect, test } from 'vitest';

import { recoveryScript } from '../../../src/operations/backup/recovery-script.ts';
import type { FullBackup } from '../../../src/swarm/recovery/backup-archive.ts';

function scriptOf(value: string): string[] {
  const node = { name: 'mg0', role: 'manager', driver: value, region: value, size: value, labels: { tier: value } };
  const agents = { clusterName: value, takenAt: '2026-12-20T00:00:00Z', nodes: [{ ...node, datacenter: 'local:a' }] };
  const backup = { agents, docker: null } as unknown as FullBackup;
  return recoveryScript({ backup, place: 'backups', key: 'backup.key' }).split('\n');
}

test.each(['a\ntouch /tmp/x', 'a\r\ntouch /tmp/x', "a'\ntouch /tmp/x\n'"])('%j stays in its comment', (value) => {
  const commandsIn = (lines: readonly string[]) => lines.filter((line) => !line.startsWith('#'));
  expect(commandsIn(scriptOf(value))).toEqual(commandsIn(scriptOf('plain')));
});
