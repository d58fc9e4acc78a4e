/** Runs commands in this process against fake clouds, in a temporary directory. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';

import type { Ec2Fake } from '../fakes/ec2/service.ts';
import { type Stage, stage } from './line.ts';

/** A fixture with `config` as its `.belt.yml` and these variables. */
export function cloudFixture(config: string, env: Readonly<Record<string, string>> = {}): Stage {
  const cli = stage();
  writeFileSync(path.join(cli.folder, '.belt.yml'), config);
  Object.assign(cli.env, env);
  return cli;
}

/** A fixture on EC2 with these regions searched; the first is the configured one. */
export function ec2Fixture(fake: Ec2Fake, regions: readonly string[]): Stage {
  return cloudFixture(
    `driver: ec2\nec2:\n  region: ${regions[0]}\n  regions: [${regions.join()}]\n  allow_from: [203.0.113.7]\n`,
    { AWS_ACCESS_KEY_ID: 'AKIAFAKE', AWS_SECRET_ACCESS_KEY: 'x', AWS_ENDPOINT_URL: fake.url },
  );
}
