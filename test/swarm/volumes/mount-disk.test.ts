/** belt's mount of a disk, on a loop device, while a udev rule has it mounted read-only. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

const COMMON = readFileSync(path.join(import.meta.dirname, '../../../templates/volumes/common.sh'), 'utf8');

test.skipIf(process.getuid() !== 0 || !existsSync('/dev/loop-control'))('never leaves a disk mounted read-only', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-mount-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const functions = COMMON.replace('{{root}}', folder).replaceAll('/dev/disk/by-uuid', folder);
  writeFileSync(
    path.join(folder, 'run.sh'),
    `${functions}
disks=$PWD/disks
truncate -s 8M image && mkfs.ext4 -q image && device=$(losetup -f --show image) || exit 1
trap 'losetup -d "$device"' EXIT
ln -s "$device" key && mkdir udev

mount -r "$device" udev
(sleep 0.5 && umount udev) &
mount_disk key && touch disks/key/file && echo 'waits for the other mount'
wait

umount disks/key && mount -r "$device" disks/key
mount_disk key && touch disks/key/file && echo 'repairs its own mount'
`,
  );

  expect(String(execFileSync('unshare', ['--mount', 'sh', 'run.sh'], { cwd: folder }))).toBe(
    'waits for the other mount\nrepairs its own mount\n',
  );
});
