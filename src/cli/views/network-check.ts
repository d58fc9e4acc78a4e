/** Prints the result of `belt network --check`. */
import { compressNames } from '../../range/compress.ts';
import {
  blockedFlows,
  groupBlockedFlows,
  blockedFlowAdvice,
  causeText,
} from '../../operations/network/blocked-flows.ts';
import type { FlowReport } from '../../operations/network/check-flows.ts';
import { protocolOf } from '../../swarm/network/network-check.ts';
import { counted } from '../output/document.ts';
import type { Columns } from '../output/table.ts';
import type { Ui } from '../output/ui.ts';

/** The maximum number of blocked connections to print. `--json` lists all. */
const ROWS_SHOWN = 40;

const BLOCKED_COLUMNS: Columns<ReturnType<typeof groupBlockedFlows>[number]> = {
  FROM: (group) => compressNames(group.map(({ probe }) => probe.from)),
  TO: ([one]) => one?.probe.to,
  PORT: ([one]) => one && `${one.probe.port}/${protocolOf(one.probe)}`,
  'CLOSED BY': ([one]) =>
    one && `${causeText(one.verdict.closedBy)}${one.verdict.largest === null ? '' : ` (over ${one.verdict.largest})`}`,
};

function summaryOf(report: FlowReport): string {
  const { results, senders, reached, silent } = report;
  if (results.length > 0)
    return `Tested ${counted(results.length, 'connection')} from ${counted(senders, 'machine')}: ${blockedFlows(report).length} blocked`;
  if (reached === 0)
    return `Nothing was tested, because no machine has ${silent.length > 0 ? 'a reachable' : 'an'} agent`;
  return `Reached ${counted(reached, 'agent')}. No connection between machines was tested, which requires two reachable nodes.`;
}

export function showCheck(ui: Ui, report: FlowReport): void {
  const { results, silent, uncounted } = report;
  const blocked = blockedFlows(report);
  const paths = results.map(({ probe, verdict }) => {
    const { from, to, port, address } = probe;
    return { from, to, protocol: protocolOf(probe), port, address, ...verdict };
  });
  ui.report({ paths, silent, uncounted }, () => {
    ui.text(summaryOf(report));
    const rows = groupBlockedFlows(blocked);
    if (rows.length > 0) ui.table(rows.slice(0, ROWS_SHOWN), BLOCKED_COLUMNS);
    if (rows.length > ROWS_SHOWN) ui.line(`… and ${rows.length - ROWS_SHOWN} more (use --json to list all)`);
    const largest = Math.min(...results.flatMap(({ verdict }) => verdict.largest ?? []));
    if (Number.isFinite(largest)) ui.line(`Packets of up to ${largest} bytes reach every machine`);
  });
  for (const advice of blockedFlowAdvice(blocked, report.opening)) ui.note(advice);
  for (const { name, why } of silent) ui.warn(`Failed to run tests from ${name}: ${why}`);
  if (uncounted.length > 0 && results.some(({ probe }) => probe.kind === 'udp'))
    ui.note(
      `Cannot verify that UDP packets arrive at ${compressNames(uncounted.map(({ name }) => name))}: ${uncounted[0]?.why}`,
    );
}
