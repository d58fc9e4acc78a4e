/** The check for security updates of the engine, with apt's output and the real `dpkg --compare-versions`. */
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { expect, test } from 'vitest';

import { renderShell } from '../../../src/files/template.ts';
import { updateProblems } from '../../../src/operations/upgrade/problems.ts';

const OFFERS = `
 docker.io | 26.1.5+dfsg1-9+deb13u1 | http://deb.debian.org/debian-security trixie-security/main amd64 Packages
containerd | 1.7.24~ds1-7 | http://deb.debian.org/debian trixie-updates/main amd64 Packages
      runc | 1.1.15+ds1-2+deb13u1 | http://deb.debian.org/debian-security trixie-security/main amd64 Packages`;

/** `installed` has the version of each package. The file that turns unattended upgrades off is taken to exist. */
function outputOn(installed) {
  const cases = Object.entries(installed).map(([name, version]) => `${name}) echo ${version} ;;`);
  const tools = `apt-cache() { echo '${OFFERS}'; }; dpkg-query() { case $3 in ${cases.join(' ')} esac; }`;
  const script = renderShell('system/engine-updates.sh').replace('/etc/apt/apt.conf.d/52belt-engine', '/');
  return execFileSync('bash', ['-c', `${tools}\n${script}`], { encoding: 'utf8' });
}

test.runIf(existsSync('/usr/bin/dpkg'))('reports each package whose security update a node lacks', () => {
  const current = { 'docker.io': '26.1.5+dfsg1-9+deb13u1', containerd: '1.7.24~ds1-6', runc: '1.1.15+ds1-2+deb13u1' };
  const outputs = new Map([
    ['mg0', outputOn(current)],
    ['node1', outputOn({ ...current, 'docker.io': '26.1.5+dfsg1-9', runc: '1.1.15+ds1-2' })],
    ['node2', outputOn({ runc: '1.1.15+ds1-2' })],
  ]);

  expect(updateProblems(outputs).map(({ id, commands }) => [id, commands[0].join(' ')])).toEqual([
    ['engine-update/docker.io', 'belt swarm upgrade --engine 26.1 node1'],
    ['engine-update/runc', 'belt swarm upgrade --os node[1:2]'],
  ]);
});
