/** The runtime's upload over several channels, into real shells. */
import { createHash, randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import { afterEach, beforeEach, expect, test } from 'vitest';

import { deliverRuntime } from '../../src/bootstrap/deliver-runtime.ts';
import { openSecondShell } from '../../src/bootstrap/login.ts';
import { Seeds } from '../../src/bootstrap/seeds.ts';
import { Workbench } from './workbench.ts';

let bench;
beforeEach(() => {
  bench = new Workbench();
});
afterEach(() => bench[Symbol.asyncDispose]());

const sha256 = (bytes) => createHash('sha256').update(bytes).digest('hex');
const PROGRAM = Buffer.from(`#!/bin/sh\nexit 0\n${randomBytes(2_000_000).toString('base64')}`);

function archive() {
  const bytes = gzipSync(PROGRAM);
  const path = `${bench.folder}/node.gz`;
  writeFileSync(path, bytes);
  const sizes = { bytes: bytes.length, size: PROGRAM.length };
  return { format: 'gz', path, ...sizes, archiveSha256: sha256(bytes), sha256: sha256(PROGRAM) };
}

/** The first channel stalls until `openExtra` calls `resume`, as it does while it waits for sshd's window. */
async function deliver(openExtra) {
  const machine = bench.machine('a1');
  const signal = AbortSignal.timeout(180_000);
  let first;
  const extraChannels = { stream: async (command) => openExtra(command, () => first.stdin.uncork()) };
  const stream = async (command) => {
    first = bench.shell('a1', command);
    return { ...first, extraChannels };
  };
  const shell = await openSecondShell({ stream }, machine, signal);
  first.stdin.cork();
  try {
    await deliverRuntime(shell, new Seeds(), { archive: archive(), machine, place: 'a', address: null, signal });
  } finally {
    shell.close();
  }
}

/** Opens a channel, and calls `act` when it has stored its first part. */
function afterFirstPart(command, act) {
  const remote = bench.shell('a1', command);
  remote.stdout.on('data', (text) => String(text).includes('belt: stored') && act(remote));
  return remote;
}

function expectInstalled() {
  expect(sha256(readFileSync(bench.at('a1', 'opt/belt/node')))).toBe(sha256(PROGRAM));
  expect(readdirSync(bench.at('a1', 'opt/belt')).sort()).toEqual(['node', 'node.sha256']);
}

test('extra channels send parts while the first one stalls, and the parts of an earlier upload are ignored', async () => {
  mkdirSync(bench.at('a1', 'opt/belt/trial'), { recursive: true });
  for (const index of [3, 16]) writeFileSync(bench.at('a1', `opt/belt/trial/part.${index}`), 'outdated');

  await deliver((command, resume) => afterFirstPart(command, resume));

  expectInstalled();
});

test('the first channel sends everything if the server refuses further sessions', async () => {
  await deliver((_command, resume) => {
    resume();
    throw new Error('open failure');
  });

  expectInstalled();
});

test('installs nothing if an extra channel fails', async () => {
  // `take` cannot replace a directory.
  mkdirSync(bench.at('a1', 'opt/belt/trial/part.1.new/in-the-way'), { recursive: true });

  const delivery = deliver((command, resume) => {
    const remote = bench.shell('a1', command);
    void remote.exit.then(resume);
    return remote;
  });

  await expect(delivery).rejects.toThrow(/a1: bootstrap failed at runtime/);
  expect(bench.has('a1', 'opt/belt/node')).toBe(false);
});
