import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

import { openCloud } from '../clouds/regional-cloud.ts';
import { startAddressEcho } from '../fakes/address-echo.ts';

test('belt recover only admits the operator if the machines drop connections', async () => {
  const { folder, cloud, twins, belt, close } = await openCloud('digitalocean');
  onTestFinished(close);
  writeFileSync(path.join(folder, '.belt.yml'), 'driver: local\nregion: fra1\nallow_from: [203.0.113.7]\n');
  await belt('create 2gb mg0');
  await belt('swarm form 1/1 mg0');
  cloud.env.BELT_ADDRESS_ECHO = await startAddressEcho('198.51.100.9');
  const plannedSteps = async () => JSON.parse(await belt('recover --dry-run --json')).steps.map((step) => step.do);

  await twins.power('fra1', 'pause');
  expect(await plannedSteps()).toEqual(['open']);

  await twins.power('fra1', 'unpause');
  await twins.power('fra1', 'kill');
  expect(await plannedSteps()).toEqual(['bootstrap']);
}, 180_000);
