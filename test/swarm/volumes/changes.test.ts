/** The passes of a volume move with the real scripts and rsync, between two local directories. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';

import { renderShell } from '../../../src/files/template.ts';

const FILES = `mkdir -p a/in b/in; echo 1 >a/in/f; echo 2 >b/in/f; echo 3 >cold; echo 4 >hot; echo 5 >'odd
name'; echo 6 >linked; ln linked link; echo 7 >'#é \\'; find . -exec touch -d @1000 {} +`;
/** Writes a line of stdin to the same mapped page each time. */
const MAPPER = `import mmap, os, sys
page = mmap.mmap(os.open('hot', os.O_RDWR), 0)
for line in sys.stdin:
  page[:] = line.encode(); print(flush=True)`;

function volume(parent = tmpdir(), settleSeconds = 0) {
  const root = mkdtempSync(`${parent}/belt-changes-`);
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  const cwd = `${root}/volumes/db/_data`;
  mkdirSync(cwd, { recursive: true });
  const sh = (script) => execFileSync('sh', ['-c', script], { cwd, encoding: 'utf8' });
  const functions = [
    renderShell('volumes/common.sh', { root }),
    renderShell('volumes/changes.sh'),
    renderShell('volumes/transfer.sh', { tunnel: '' }).replace('belt::volume/', `${root}/copy/`),
    `settle_seconds=${settleSeconds}`,
  ].join('\n');
  const call = (words) => sh(`${functions}\n${words} 2>&1`);
  const pass = (name) => call(`${/live|final/.test(name) ? '' : `prepare_pass db ${name};`} send db ${name} ''`);
  sh(FILES);
  pass('live');
  const list = `${root}/volumes/db/belt-changes/changed`;
  return {
    cwd,
    sh,
    call,
    // Without the settling time, the clock has to tick between two changes of a file.
    precheck: () => sh('sleep 0.05') + pass('precheck'),
    /** The files that were compared during the downtime. Null for all. */
    compared: () => (existsSync(list) ? readFileSync(list, 'utf8').split('\0') : null),
    finish() {
      pass('final');
      if (pass('verify').includes('belt-differs')) pass('repair');
      expect(pass('verify')).not.toContain('belt-differs');
      expect(sh(`rsync -aHcni --delete ./ ${root}/copy/`)).toBe('');
    },
  };
}

const rewrite = (name) => `echo 9 1<>${name}; touch -d @1000 ${name}`;
const SWAP = 'mv a c; mv b a; mv c b';

test.each([
  ['a rewrite with the same size and mtime', rewrite('hot')],
  ['such a rewrite of files with odd names', `for f in odd* \\#*; do ${rewrite('"$f"')}; done`],
  ['such a rewrite through a hard link', rewrite('link')],
  ['a swap of two files', 'mv hot c; mv cold hot; mv c cold'],
  ['a swap of two directories', SWAP],
  ['a new file and a deletion', 'rm -r a; echo >new'],
])('%s arrives, from before or after the early comparison', (_, change) => {
  for (const [before, after] of [
    [change, ':'],
    [':', change],
  ]) {
    const { sh, precheck, finish } = volume();
    sh(before);
    precheck();
    sh(after);
    finish();
  }
});

test('directories arrive that were swapped only while rsync compared them', () => {
  const { sh, call, finish } = volume();
  sh(`${SWAP}; sleep 0.05`);
  call(`prepare_pass db precheck; ${SWAP}; send db precheck ''; ${SWAP}`);
  finish();
});

test.each([tmpdir(), '/dev/shm'])('a write to an already dirty mapped page arrives (%s)', async (parent) => {
  const { cwd, sh, call, precheck, finish } = volume(parent);
  const mapper = spawn('python3', ['-c', MAPPER], { cwd, stdio: ['pipe', 'pipe', 'inherit'] });
  onTestFinished(() => void mapper.stdin.end());
  const write = (text) => mapper.stdin.write(text) && once(mapper.stdout, 'data');
  await write('8\n');
  call("send db live ''");
  precheck();
  await write('9\n');
  finish();
  expect(sh('cat ../../../copy/hot')).toBe('9\n');
});

test('an unchanged file is not read during the downtime, if the file system reports every write', () => {
  const { sh, precheck, finish, call, compared } = volume();
  precheck();
  sh(`${rewrite('hot')}; echo >new`);
  finish();
  // Only a pass that reads these files can find this damage.
  sh(`cd ../../../copy; ${rewrite('cold')}; ${rewrite('a/in/f')}`);
  const isTracked = /^(ext|xfs|btrfs)/.test(sh('stat -f -c %T .'));
  const isRead = call("send db verify ''").includes('belt-differs');
  expect([isRead, compared()?.includes('./hot')]).toEqual(isTracked ? [false, true] : [true, undefined]);
});

test('a file that changed shortly before the early comparison is compared again', () => {
  const { sh, precheck, finish } = volume(tmpdir(), 3600);
  precheck();
  sh(rewrite('../../../copy/cold'));
  finish();
});
