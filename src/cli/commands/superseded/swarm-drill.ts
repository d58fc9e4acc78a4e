/** `belt swarm drill` tests the latest backup by restoring it on this computer. */
import { BeltError, cmd } from '../../../errors.ts';
import { drillSwarm, LOSSES } from '../../../operations/backup/drill/drill-swarm.ts';
import { counted } from '../../output/document.ts';
import { defineCommand } from '../../command.ts';
import { IDENTITY, oneOf, TRUST_BACKUP } from '../../options.ts';

export const command = defineCommand({
  positionals: { file: 'optional' },
  options: {
    ...IDENTITY,
    ...TRUST_BACKUP,
    lose: oneOf(LOSSES, 'Failure to simulate. datacenter means the one with the most managers'),
  },
  examples: ['belt swarm drill', 'belt swarm drill --lose managers --json', 'belt swarm drill swarm2k.age'],
  async run(ctx, { file = 'latest', identity, force, lose = 'all' }) {
    const result = await drillSwarm(ctx, { backup: file, identity, lose, force });
    const { backup, takenAt, rpoSeconds, rtoSeconds, restored, nodes, holds, differs } = result;
    ctx.ui.report(result, (ui) => {
      ui.text(
        `Restored ${restored} of ${counted(nodes, 'node')} from ${backup} (taken ${takenAt}) in a temporary local cluster.`,
      );
      ui.text(`Changes of the last ${rpoSeconds} s would be lost (RPO).`);
      ui.text(`This simulation took ${rtoSeconds} s. A real recovery also creates machines and takes minutes.`);
      const parts = Object.entries(holds ?? {}).map(([kind, count]) => counted(count, kind.slice(0, -1)));
      if (parts.length > 0) ui.text(`Docker's Swarm state is readable (${parts.join(', ')}). No service was started.`);
      for (const warning of result.warnings) ui.text(warning);
      for (const one of differs) ui.line(one);
    });
    if (differs.length > 0)
      throw new BeltError(
        'failed',
        `Found ${counted(differs.length, 'difference')} between the backup and the restored cluster`,
        {
          hint: { commands: [cmd`belt swarm backup`], text: 'Take a new backup, then rerun belt swarm drill.' },
        },
      );
  },
});
