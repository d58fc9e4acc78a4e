/** The guide's cluster file for several providers, with the real drivers and the clouds' fakes. */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { commandLine } from './command-line.ts';
import { EVERY_CLOUD } from './every-cloud.ts';

test('plans the example of the guide', async () => {
  const clouds = await Promise.all([EVERY_CLOUD.hetzner(), EVERY_CLOUD.digitalocean(), EVERY_CLOUD.ec2()]);
  const cli = commandLine('', Object.assign({}, ...clouds.map(({ env }) => env)));
  onTestFinished(async () => {
    cli.remove();
    await Promise.all(clouds.map(({ close }) => close()));
  });
  const guide = readFileSync(new URL('../../docs/guides/clouds.md', import.meta.url), 'utf8');
  writeFileSync(path.join(cli.folder, 'belt.cluster.yml'), /```yaml\n(.*?)```/s.exec(guide)[1]);
  const { exit, stdout, stderr } = await cli.belt('plan');
  expect(exit, stderr).toBe(0);
  expect(stdout).toMatch(/managers\[1:3\].*hetzner:fsn1, digitalocean:fra1, ec2:eu-central-1/);
  expect(stdout).toMatch(/db\[1:2\].*generic/);
  expect(stdout).toMatch(/web\[1:2\].*ec2:eu-central-1/);
  expect(stdout).toContain('survives the loss of any one provider');
  expect(stdout).toMatch(/Highest possible price: [\d.]+ EUR \+ [\d.]+ USD/);
  expect(stdout).toContain('managers on ec2');
});
