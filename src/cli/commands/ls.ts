/** `belt ls`: the machines as the clouds list them now. */
import { counted } from '../../range/counted.ts';
import { EXIT } from '../../errors.ts';
import { noCluster } from '../../workspace/no-cluster.ts';
import { unknownMachines } from '../../workspace/unknown-machines.ts';
import { defineCommand } from '../command.ts';
import { LIST } from '../views/list.ts';
import { showMachines } from '../views/machines.ts';
import { listFleet } from '../../workspace/machines.ts';
import { withOtherClusters } from '../other-projects.ts';

export const command = defineCommand({
  positionals: { ranges: 'any' },
  options: LIST,
  examples: [
    'belt ls -o wide --sort region',
    "belt ls -q '@role=worker'",
    'belt ls --filter region=sgp1 --columns name,size',
  ],
  async run(ctx, args) {
    const cluster = ctx.cluster();
    const names = args.ranges.length === 0 ? null : ctx.names(args.ranges);
    const { machines, missing, doubles, down } = await ctx.ui.progress('listing machines', null, () =>
      listFleet(ctx, names),
    );
    if (names !== null) unknownMachines(cluster, names, machines);
    const shown = names === null ? machines : machines.filter(({ name }) => names.includes(name));
    await showMachines(ctx, shown, args);
    if (!cluster.exists) ctx.ui.note(withOtherClusters(ctx, noCluster(cluster)).message);
    if (missing.length > 0)
      ctx.ui.warn(`The cloud does not list ${counted(missing.length, 'machine')} (status unknown). Run: belt doctor`);
    if (doubles.length > 0)
      ctx.ui.warn(`Found ${counted(doubles.length, 'machine')} with a duplicate name. Run: belt doctor`);
    return down.length > 0 && machines.length === 0 ? EXIT.failed : EXIT.done;
  },
});
