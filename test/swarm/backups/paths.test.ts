/** The nodes' scripts archive and restore bind mounts in a temporary directory. No container uses them. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';

import { renderShell } from '../../../src/files/template.ts';

test.each([
  ['directory', 'mkdir -m 751 "$p"', '"$p/a"'],
  ['file', 'touch "$p"; chmod 751 "$p"', '"$p"'],
])('a %s is restored, and replaces data only if that can be kept', { timeout: 120_000 }, (kind, create, file) => {
  const root = mkdtempSync(`${tmpdir()}/belt-paths-`);
  onTestFinished(() => rmSync(root, { recursive: true }));
  const functions = ['archive', 'paths'].map((name) => renderShell(`volumes/${name}.sh`)).join('');
  const script = `${renderShell('volumes/common.sh', { root })}${functions}
    docker() { :; }; lock() { :; }; ready() { :; }; sync() { :; }; clean_up() { :; }
    cd "$root"; mkdir volumes srv; p="$root/srv/my data"; ${create}; echo saved >${file}
    stage() { prepare_path "$p" 8 && unpack "$p" <archive; }
    snapshot yes "$p" </dev/null; pack "$p" >archive; rm -r srv
    stage; activate_path "$p" ${kind} '' 0; stat -c %a "$p"; cat ${file}
    echo newer >${file}; stage; (activate_path "$p" ${kind} '' 0) 2>&1
    activate_path "$p" ${kind} "$p.replaced" 0; cat ${file}; p=$p.replaced; cat ${file}`;
  expect(spawnSync('sh', ['-c', script], { encoding: 'utf8' })).toMatchObject({
    stdout: '751\nsaved\nit has data\nsaved\nnewer\n',
    stderr: '',
  });
});

test.each([
  ['a task wrote to it before the drain', '', 'users=task availability=drain', 'empty\n'],
  ['its service is stopped', '', '', 'empty\n'],
  ['it had data before', 'touch volumes/db/_data/old', '', ''],
  ['the backup was activated', '', 'mkdir volumes/db/belt-incoming volumes/aside; activate db aside', ''],
  ['its service was started without the backup', '', 'users=task', ''],
  ['it has become the current copy', '', 'write_stamp db {}', ''],
  ['the backup is newer than the mark', '', 'touch -d @999 belt-empty-*; users=task availability=drain', ''],
])('a rerun of a restore knows whether a volume was empty if %s', (_case, before, after, stdout) => {
  const root = mkdtempSync(`${tmpdir()}/belt-paths-`);
  onTestFinished(() => rmSync(root, { recursive: true }));
  const script = `${renderShell('volumes/common.sh', { root })}${renderShell('volumes/paths.sh')}
    ${renderShell('volumes/stamp.sh')}
    docker() { case $1 in info) echo $swarm ;; ps) echo $users ;; node) echo $availability ;; esac; }
    timeout() { shift; "$@"; }; lock() { :; }; ready() { :; }; sync() { :; }
    cd "$root"; mkdir -p swarm volumes/db/_data; swarm=inactive users= availability=active; ${before}
    mark_empty db 1000 >/dev/null
    swarm=active; echo done x >swarm/belt-restored; touch volumes/db/_data/new; ${after}
    mark_empty db 1000`;
  expect(spawnSync('sh', ['-c', script], { encoding: 'utf8' })).toMatchObject({ stdout, stderr: '', status: 0 });
});

test.each([
  ['was empty', '', 'empty\n'],
  ['had data', 'touch volumes/db/_data/old', ''],
  ['was empty, but in use', 'users=task', ''],
])("a rerun knows that a surviving worker's volume %s before a restored task wrote to it", (_case, before, stdout) => {
  const root = mkdtempSync(`${tmpdir()}/belt-paths-`);
  onTestFinished(() => rmSync(root, { recursive: true }));
  const script = `${renderShell('volumes/common.sh', { root })}${renderShell('volumes/paths.sh')}
    docker() { case $1 in info) echo active ;; ps) echo $users ;; esac; }
    timeout() { shift; "$@"; }; ready() { :; }; sync() { :; }
    cd "$root"; mkdir -p volumes/db/_data; users=; ${before}
    mark_empty db 1000 survivor >/dev/null
    users=task; touch volumes/db/_data/new
    mark_empty db 1000 survivor`;
  expect(spawnSync('sh', ['-c', script], { encoding: 'utf8' })).toMatchObject({ stdout, stderr: '', status: 0 });
});
