/** The pipe on which a starting agent reports to bootstrap, in a real `sh`. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';

import { renderShell } from '../../../src/files/template.ts';

test("the reader of an interrupted bootstrap does not take the agent's line", () => {
  const root = mkdtempSync(`${tmpdir()}/belt-pipe-`);
  onTestFinished(() => rmSync(root, { recursive: true }));
  const script = `R=${root}; say() { echo "$*"; }
    ${renderShell('bootstrap/act.sh')}${renderShell('bootstrap/agent-control.sh')}
    listen; exec 4<&3
    listen; echo ready >"$pipe"
    echo nothing >&4; read -r taken <&4; echo "old reader: $taken"
    relay 60`;
  expect(spawnSync('sh', ['-c', script], { encoding: 'utf8' }).stdout).toBe('old reader: nothing\nsaid ready\n');
});

test('a retry stops an agent that has not recorded its own process ID yet', () => {
  const root = mkdtempSync(`${tmpdir()}/belt-pipe-`);
  onTestFinished(() => rmSync(root, { recursive: true }));
  const script = `BELT_ROOT=${root}; await_preparation() { :; }
    { ${renderShell('bootstrap/probe.sh')} } >/dev/null
    ${renderShell('bootstrap/act.sh')}${renderShell('bootstrap/agent-control.sh')}
    mkdir -p "$R/var/lib/belt"
    put "$R/etc/belt/start" '#!/bin/sh\nexec sleep 20' 0700
    restart_agent; first=$!
    restart_agent; second=$!
    wait "$first" || echo "first: $?"
    stop_agent
    wait "$second" || echo "second: $?"`;
  expect(spawnSync('sh', ['-c', script], { encoding: 'utf8' }).stdout).toBe('first: 143\nsecond: 143\n');
});
