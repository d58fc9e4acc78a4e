/** `belt status`: machines counted by status; `--wait active=N` ends when that many are active and none is new. */
import { BeltError, cmd } from '../../errors.ts';
import { awaitMachines, fetchMachines, parseWait, STATUSES } from '../../operations/machines/await-machines.ts';
import { compressNames } from '../../range/compress.ts';
import { parseDuration } from '../../workspace/duration.ts';
import { noCluster } from '../../workspace/no-cluster.ts';
import { agentCache } from '../../workspace/swarm-session.ts';
import type { Context } from '../command-context.ts';
import { defineCommand } from '../command.ts';
import { text, textOr } from '../options.ts';
import { withOtherClusters } from '../other-projects.ts';
import { isInComposeProject } from '../project-hints.ts';

function hasKnownManagers(ctx: Context): boolean {
  const { exists, files } = ctx.cluster();
  return exists && agentCache(files).managers.length > 0;
}

export const command = defineCommand({
  positionals: { ranges: 'any' },
  options: {
    wait: text('Wait until at least N machines have the status and none is new (STATUS=N)'),
    timeout: textOr('10m', 'Time limit for --wait'),
  },
  examples: ['belt status --wait active=3'],
  async run(ctx, { ranges, wait, timeout }) {
    const wanted = wait === undefined ? null : parseWait(wait);
    const timeoutMs = parseDuration(timeout, 'timeout');
    const asked = ranges.length === 0 ? null : ctx.names(ranges);
    const { machines, isMet: arrived } =
      wanted === null
        ? { machines: await fetchMachines(ctx, asked), isMet: true }
        : await awaitMachines(ctx, asked, wanted, timeoutMs);
    const rows = STATUSES.map((status) => {
      const names = machines.filter((machine) => machine.status === status).map(({ name }) => name);
      return { status, count: names.length, names };
    }).filter(({ count }) => count > 0);
    ctx.ui.report(rows, (ui) =>
      ui.table(rows, {
        STATUS: ({ status }) => status,
        '#NODES': { figure: ({ count }) => count },
        NAMES: ({ names }) => compressNames(names),
      }),
    );
    if (!ctx.cluster().exists) ctx.ui.note(withOtherClusters(ctx, noCluster(ctx.cluster())).message);
    else if (wait === undefined && isInComposeProject(ctx))
      ctx.ui.note('These are machines. For the application, run: belt stack ps');
    if (wait === undefined && !ctx.ui.json && hasKnownManagers(ctx))
      ctx.ui.note("For the swarm's health, run: belt swarm status");
    if (!arrived)
      throw new BeltError('timeout', `Timed out after ${timeout} waiting for ${wait}`, {
        hint: { commands: [cmd`belt ls`], text: 'Rerun the command to keep waiting.' },
      });
  },
});
