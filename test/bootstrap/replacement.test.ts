/** A runtime or agent that does not start leaves the old one running. Real templates, shells and agents. */
import { mkdirSync, readdirSync, rmdirSync, writeFileSync } from 'node:fs';
import { afterEach, beforeEach, expect, test } from 'vitest';

import { summary, Workbench } from './workbench.ts';

const FILES = ['belt-agent.mjs', 'node', 'node.sha256'];
const LACKS_LIBRARY = 'echo "error while loading shared libraries: libatomic.so.1" >&2; exit 127';
/** Passes the trials, and then reports a failure as an agent does. */
const FAILS_TO_RUN = `case "$*" in *' run '*) echo 'failed: invalid state' >"$BELT_ROOT/var/lib/belt/enrol"; exit 1 ;; esac`;
/** Kills the agent a second after it has begun to listen. */
const EXITS_WHEN_READY = `case "$*" in *' run '*)
  log=$BELT_ROOT/var/log/belt-agent.log
  before=$(grep -c 'listening on' "$log")
  (while [ "$(grep -c 'listening on' "$log")" = "$before" ]; do sleep 0.1; done; sleep 1; kill -9 $$) & ;;
esac`;

let bench;
let machine;

/** Bootstraps with a runtime that first runs the shell script `prelude`. */
async function bootstrap(prelude = '', options = {}) {
  const archive = bench.archive(100, 'gz', prelude);
  const [outcome] = await bench.bootstrap([machine], {
    archiveOf: async () => archive,
    linked: () => false,
    ...options,
  });
  return summary(outcome);
}

/** The first bootstrap's files are installed, its agent runs, and nothing else is left. */
async function expectOriginal() {
  expect(await bootstrap()).toBe('');
  expect(readdirSync(bench.at('node1', 'opt/belt'))).toEqual(FILES);
}

beforeEach(async () => {
  bench = new Workbench();
  machine = bench.machine('node1');
  await bootstrap();
});
afterEach(() => bench[Symbol.asyncDispose]());

test('a runtime that does not start is not installed', async () => {
  const pid = bench.pid('node1');

  expect(await bootstrap(LACKS_LIBRARY)).toMatch(
    /^remote_command: node1: .* runtime: .*libatomic\.so\.1.*not installed/,
  );
  expect(await bootstrap()).toBe('');
  expect(bench.pid('node1')).toBe(pid);
});

test('an agent that does not load is not installed', async () => {
  const pid = bench.pid('node1');
  writeFileSync(bench.at('node1', 'opt/belt/belt-agent.mjs'), '// an earlier release');

  const result = await bootstrap('[ "$2" != version ] || { echo "SyntaxError: Unexpected token" >&2; exit 1; }');

  expect(result).toMatch(/failed at agent: SyntaxError: Unexpected token/);
  expect(bench.read('node1', 'opt/belt/belt-agent.mjs')).toBe('// an earlier release');
  expect(bench.pid('node1')).toBe(pid);
});

test('the previous agent returns with its runtime and configuration if the new one fails after the trial', async () => {
  const result = await bootstrap(FAILS_TO_RUN, { machines: [{ ...machine, datacenter: 'local:b' }] });

  expect(result).toMatch(/^remote_command: .*node1.*invalid state.*previous agent is running again/);
  await expectOriginal();
});

test('the previous agent returns if the new one exits after it has reported that it is ready', async () => {
  const result = await bootstrap(EXITS_WHEN_READY);

  expect(result).toMatch(/^remote_command: .*node1.*exited right after.*previous agent is running again/);
  await expectOriginal();
});

test('the previous agent also returns in the rerun of an interrupted replacement', async () => {
  const moved = { machines: [{ ...machine, datacenter: 'local:b' }] };
  const obstacle = bench.at('node1', 'etc/belt/agent.json.new');
  mkdirSync(obstacle);
  expect(await bootstrap(FAILS_TO_RUN, moved)).toMatch(/failed at configuration/);
  rmdirSync(obstacle);

  expect(await bootstrap(FAILS_TO_RUN, moved)).toMatch(/previous agent is running again/);
  await expectOriginal();
});

test('a successful replacement keeps no previous files', async () => {
  expect(await bootstrap(': newer')).toBe('runtime start');
  expect(readdirSync(bench.at('node1', 'opt/belt'))).toEqual(FILES);
});

test('repairs an installed runtime that does not start, whatever checksum is recorded', async () => {
  await bench.killAgent('node1');
  writeFileSync(bench.at('node1', 'opt/belt/node'), `#!/bin/sh\n${LACKS_LIBRARY}\n`);

  expect(await bootstrap()).toBe('runtime start');
  await expectOriginal();
});
