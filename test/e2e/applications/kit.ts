/** What the chapters of applications.large.ts share. */
import { expect } from 'vitest';

import { writeWebContext } from '../stack-images.ts';

export const IMAGE = 'belt-test-small';
export const QUICK = { endpoint_mode: 'dnsrr', update_config: { monitor: '1ms' } };
export const SERVER = { image: IMAGE, stop_signal: 'SIGKILL', deploy: QUICK };

export async function must(cluster, script) {
  const { code, stdout, stderr } = await cluster.shell(`set -e\n${script}`);
  expect(code, stderr).toBe(0);
  return stdout.trim();
}

export function buildSmall(cluster, page = 'small', name = IMAGE) {
  writeWebContext(cluster.file('small'), page);
  return must(cluster, `docker build -qt ${name} small`);
}

/** Runs belt, checks the exit code, and returns all that it printed. */
export async function exits(cluster, code, command, input = undefined) {
  const output = await cluster.tried(command, input);
  console.log(`$ belt ${command}\n${output.stdout}${output.stderr}`);
  expect(output.code, output.stderr).toBe(code);
  return output.stdout + output.stderr;
}

/** The IDs of all tasks that the services have had. */
export const taskIds = async (cluster, services) =>
  (await cluster.inside('mg0', `docker service ps -q ${services} | sort`)).trim().split('\n');
