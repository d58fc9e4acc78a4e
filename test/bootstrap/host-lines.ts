/** Sample output of the host survey (templates/bootstrap/survey.sh) for tests to modify. */
import { parseFacts, type Facts } from '../../src/bootstrap/facts.ts';

/** A stock Debian 12 cloud image: no engine, enough disk space and a correct clock. */
export const DEBIAN = [
  'root ',
  'arch x86_64',
  'os PRETTY_NAME="Debian GNU/Linux 12 (bookworm)"',
  'os VERSION_ID="12"',
  'os ID=debian',
  'service systemd',
  'hostname mg0',
  'ahead 400',
  'init systemd',
  'manager apt-get',
  'libc glibc 2.36',
  'instance f42ac59d-e808-46a4-ac89-d25590d54aa9 pid:[4026531836]',
  'machine-id 3d1219c7c4c5404aaa1f6d2a48adfda4',
  ...['/opt', '/etc', '/usr', '/var'].flatMap((folder) => [`free ${folder} 20000000 /`, `files ${folder} 1300000`]),
  ...unit('docker.service', 'not-found', 'inactive', ''),
  ...unit('docker.socket', 'not-found', 'inactive', ''),
  'package docker-ce not-installed ',
  'package containerd config-files 1.6.20~ds1-1',
] as const;

/** The extra lines when Debian's docker.io is running. */
export const DOCKER_IO = [
  'engine /usr/sbin/dockerd',
  'client /usr/bin/docker',
  'daemon 0 /usr/sbin/dockerd',
  'engine-version Docker version 26.1.5+dfsg1, build a72d7cd',
  'socket /run/docker.sock',
  ...unit('docker.service', 'loaded', 'active', 'enabled'),
  ...unit('docker.socket', 'loaded', 'active', 'enabled'),
  'package docker.io installed 26.1.5+dfsg1-9',
] as const;

export function unit(name: string, load: string, active: string, file: string): string[] {
  return [
    `unit Id=${name}`,
    `unit LoadState=${load}`,
    `unit ActiveState=${active}`,
    `unit UnitFileState=${file}`,
    'unit ',
  ];
}

/** Returns the facts of a modified Debian host. Each of `lines` replaces the base line with the same key. */
export function hostFacts(lines: readonly string[] = [], base: readonly string[] = DEBIAN): Facts {
  const keyOf = (line: string): string =>
    line
      .split(/[ =]/)
      .slice(0, /^(free|files|os) /.test(line) ? 2 : 1)
      .join(' ');
  const isRepeatable = (line: string): boolean => /^(unit|package|daemon) /.test(line);
  const specified = new Set(lines.filter((line) => !isRepeatable(line)).map(keyOf));
  return parseFacts('mg0', [...base.filter((line) => !specified.has(keyOf(line))), ...lines]);
}
