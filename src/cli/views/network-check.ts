/** Prints the result of `belt network --check`. */
import { compressNames } from '../../range/compress.ts';
import { closedPaths, closedTogether, blockedFlowAdvice } from '../../operations/network/blocked-flows.ts';
import { type CheckReport, protocolOf } from '../../swarm/network/network-check.ts';
import { counted } from '../output/document.ts';
import type { Columns } from '../output/table.ts';
import type { Ui } from '../output/ui.ts';

/** The maximum number of blocked connections to print. `--json` lists all. */
const ROWS_SHOWN = 40;

const CLOSED: Columns<ReturnType<typeof closedTogether>[number]> = {
  FROM: (group) => compressNames(group.map(({ trial }) => trial.from)),
  TO: ([one]) => one?.trial.to,
  PORT: ([one]) => one && `${one.trial.port}/${protocolOf(one.trial)}`,
  'CLOSED BY': ([one]) =>
    one && `${one.verdict.closedBy}${one.verdict.largest === null ? '' : ` (over ${one.verdict.largest})`}`,
};

export function showCheck(ui: Ui, report: CheckReport & { readonly senders: number }): void {
  const { tried, senders, silent, uncounted } = report;
  const closed = closedPaths(report);
  const paths = tried.map(({ trial, verdict }) => {
    const { from, to, port, address } = trial;
    return { from, to, protocol: protocolOf(trial), port, address, ...verdict };
  });
  ui.report({ paths, silent, uncounted }, () => {
    ui.text(
      `Tested ${counted(tried.length, 'connection')} from ${counted(senders - silent.length, 'machine')}: ${closed.length} blocked`,
    );
    const rows = closedTogether(closed);
    if (rows.length > 0) ui.table(rows.slice(0, ROWS_SHOWN), CLOSED);
    if (rows.length > ROWS_SHOWN) ui.line(`… and ${rows.length - ROWS_SHOWN} more (use --json to list all)`);
    const largest = Math.min(...tried.flatMap(({ verdict }) => verdict.largest ?? []));
    if (Number.isFinite(largest)) ui.line(`Packets of up to ${largest} bytes reach every machine`);
  });
  for (const advice of blockedFlowAdvice(closed)) ui.note(advice);
  for (const { name, why } of silent) ui.warn(`Failed to run tests from ${name}: ${why}`);
  if (uncounted.length > 0 && tried.some(({ trial }) => trial.kind === 'udp'))
    ui.note(
      `Cannot verify that UDP packets arrive at ${compressNames(uncounted.map(({ name }) => name))}: ${uncounted[0]?.why}`,
    );
}
