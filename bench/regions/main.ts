/** What a hanging region adds to `ls`, `create` and `swarm rebuild`. See README.md. */
import { openCloud, REGIONS } from '../../test/clouds/regional-cloud.ts';
import { failRegion } from '../../test/fakes/region-outage.ts';

type Cloud = keyof typeof REGIONS;

const COMMANDS = ['ls', 'create 2gb node1 --region HEALTHY', 'swarm rebuild --yes --allow-split-brain'];

/** Returns the seconds of each command. The first region's machines are dead in every run. */
async function measure(name: Cloud, hanging: string | undefined): Promise<number[]> {
  const [first, healthy = ''] = REGIONS[name];
  const { cloud, twins, belt, close } = await openCloud(name, 'hangs');
  try {
    // OpenStack would spread the first region's machines over its zones.
    const datacenter = name === 'openstack' ? `${first}/az1` : first;
    await belt(`create 2gb mg[0:2] --region ${datacenter},${healthy}`);
    await belt('swarm form 3/2 mg[0:2]');
    await twins.power(first, 'kill');
    if (hanging !== undefined) failRegion(name, cloud.fake, hanging);

    const seconds: number[] = [];
    for (const command of COMMANDS) {
      const began = performance.now();
      await belt(command.replace('HEALTHY', healthy));
      seconds.push((performance.now() - began) / 1000);
    }
    return seconds;
  } finally {
    await close();
  }
}

const chosen = process.argv.slice(2);
for (const name of (chosen.length > 0 ? chosen : Object.keys(REGIONS)) as Cloud[]) {
  const floor = await measure(name, undefined);
  const used = await measure(name, REGIONS[name][0]);
  const unused = await measure(name, REGIONS[name].at(-1));

  for (const [at, seconds] of floor.entries()) {
    const added = (run: number[]): string => `${((run[at] ?? 0) - seconds).toFixed(1)} s`;
    process.stdout.write(
      `${name} ${COMMANDS[at]}: ${seconds.toFixed(1)} s; a used region adds ${added(used)}, an unused one ${added(unused)}\n`,
    );
  }
}
