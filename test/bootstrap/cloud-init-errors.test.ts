import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, test } from 'vitest';

import { describeCloudInitErrors } from '../../src/bootstrap/cloud-init-errors.ts';
import { renderShell } from '../../src/files/template.ts';

const AT = '2027-01-09 10:00:00,000 -';
const failed = (module) => `${AT} log_util.py[WARNING]: Running module ${module} (<module 'cc_${module}'>) failed\n`;
const finished = (module, how) =>
  `${AT} handlers.py[DEBUG]: finish: modules-final/config-${module}: SUCCESS: config-${module} ${how}\n`;
const NEW_INSTANCE = `${AT} main.py[DEBUG]: [local] init will now be targeting instance id: 7. new=True\n`;

function errorsOf(log, more = {}) {
  using root = mkdtempDisposableSync(path.join(tmpdir(), 'belt-cloud-init-'));
  const files = {
    'var/log/cloud-init.log': log,
    'var/lib/cloud/instance/cloud-config.txt': '#cloud-config\n---\nbootcmd:\n- a\npackages:\n- b\nruncmd:\n- c\n',
    ...more,
  };
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(path.dirname(path.join(root.path, name)), { recursive: true });
    writeFileSync(path.join(root.path, name), text);
  }

  const script = `${renderShell('system/cloud-init-errors.sh')}report_cloud_init`;
  const output = execFileSync('sh', ['-c', script], {
    env: { ...process.env, BELT_ROOT: root.path },
    encoding: 'utf8',
  });
  return describeCloudInitErrors(
    [...output.matchAll(/^belt: (\S+) (.*)$/gm)].map(([, word, rest]) => ({ word, rest })),
  );
}

test('names the key and quotes the output of a failed module', () => {
  const output = `noise\n${failed('scripts_vendor')}mount: /mnt: no such device\n${AT} cc_scripts_user.py[WARNING]: Failed to run module scripts_user (x)\n`;
  expect(
    errorsOf(failed('scripts_user'), { 'var/log/cloud-init-output.log': output + failed('scripts_user') }),
  ).toMatch(/^runcmd failed: .mount: \/mnt: no such device.$/);
});

test('keeps a failure that a reboot has not repeated, and drops one that has succeeded since', () => {
  const secondBoot =
    finished('scripts_user', 'previously ran') + finished('bootcmd', 'ran successfully and took 0.1 s');
  expect(errorsOf(failed('bootcmd') + failed('scripts_user') + secondBoot)).toBe('runcmd failed');
});

test("reads this boot's result if the log is gone", () => {
  const result = JSON.stringify({ v1: { errors: ["('package-update-upgrade-install', Error())"] } }, null, 1);
  expect(errorsOf('', { 'run/cloud-init/result.json': result })).toBe('packages failed');
});

test.each([
  ["the vendor's script", failed('scripts_vendor'), {}],
  ['a module that the file does not configure', failed('locale'), {}],
  ['the machine that the image was taken from', failed('scripts_user') + NEW_INSTANCE, {}],
  ['a deprecated key', `${AT} lifecycle.py[DEPRECATED]: Key 'apt_update' is deprecated\n`, {}],
  ['an accepted machine', failed('scripts_user'), { 'var/lib/belt/cloud-init-accepted': '' }],
])('ignores %s', (_, log, more) => {
  expect(errorsOf(log, more)).toBeNull();
});
