/** Prints the plan of a cluster file, for `plan` and `apply`. */
import { formatMinDuration } from '../../operations/orders/create-cost.ts';
import { type GroupsPlan, hasChanges } from '../../operations/apply/plan-groups.ts';
import { compressNames } from '../../range/compress.ts';
import type { Context } from '../command-context.ts';
import { formatAmounts } from '../../planning/groups/prices.ts';
import type { GroupSpec } from '../../operations/apply/plan-specs.ts';
import { HOSTS_DRIVER } from '../../planning/groups/providers.ts';
import { formatWaitWithEnd } from '../../operations/groups/pending.ts';

/** The hosts that are added to `generic.hosts`, changed or removed. */
function hostChanges(was: unknown, becomes: unknown): string {
  const byAddress = (hosts: unknown): Map<unknown, string> =>
    new Map([hosts ?? []].flat().map((host) => [(host as { address?: string }).address ?? host, JSON.stringify(host)]));
  const before = byAddress(was);
  const after = byAddress(becomes);
  const changes = [...new Set([...before.keys(), ...after.keys()])].flatMap((host) => {
    if (!after.has(host)) return `remove ${host}`;
    if (!before.has(host)) return `add ${host}`;
    return before.get(host) === after.get(host) ? [] : `${before.get(host)} → ${after.get(host)}`;
  });
  return changes.join(', ') || 'reorder';
}

function changeLine({ key, was, becomes, next }: GroupsPlan['configuration'][number]): string {
  const shown = (value: unknown): string => (value === undefined ? 'not set' : JSON.stringify(value));
  const followUp = next === null ? '' : `. To update existing machines afterwards, run: ${next}`;
  if (key === 'generic.hosts') return `Configuration: ${key}: ${hostChanges(was, becomes)}${followUp}`;
  return `Configuration: ${key} ${shown(was)} → ${shown(becomes)}${followUp}`;
}

function quorumLine({ providers }: GroupsPlan): string {
  const [safe, fatal] = [true, false].map((keeps) =>
    providers.flatMap(({ driver, keepsQuorum }) => (keepsQuorum === keeps ? driver : [])).join(' or '),
  );
  if (fatal === '') return `The quorum survives the loss of any one provider: ${safe}`;
  return safe === ''
    ? `The quorum does not survive the loss of ${fatal}`
    : `The quorum survives the loss of ${safe}, but not of ${fatal}`;
}

function priceParts({ price, prices, providers }: GroupsPlan): string[] {
  if (providers.length === 0 && price === null && prices.length < 2) return [];
  return prices.map(
    ({ currency, before, after }) => `${before.toFixed(3)} → ${`${after.toFixed(3)} ${currency}`.trimEnd()} per hour`,
  );
}

function valueText(value: unknown): string {
  if (value === null) return 'not set';
  if (Array.isArray(value)) return value.join(', ');
  return typeof value === 'object' ? JSON.stringify(value) : String(value);
}

function offerText({ driver, type, memoryMb, image }: GroupSpec['offers'][number]): string {
  if (driver === HOSTS_DRIVER) return 'existing hosts';
  const memory = memoryMb === null ? '' : ` (${memoryMb} MB)`;
  return `${type}${memory} on ${driver}${image === null ? '' : `, image ${image}`}`;
}

function groupLines({ name, offers, changes }: GroupSpec): string[] {
  const lines = changes.map(({ key, was, becomes }) =>
    was === undefined ? `${key} changes` : `${key}: ${valueText(was)} → ${valueText(becomes)}`,
  );
  if (offers.length > 0) lines.push(`new machines: ${offers.map(offerText).join(', or ')}`);
  return lines.map((line) => `Group ${name}: ${line}`);
}

function priceNotes({ prices, unpriced }: GroupsPlan): string[] {
  const highest = formatAmounts(Object.fromEntries(prices.map((one) => [one.currency, one.highest])));
  const canGrow = prices.some((one) => one.highest.toFixed(3) !== one.after.toFixed(3));
  const missing = unpriced.map(({ group, driver }) => `${group} on ${driver}`).join(', ');
  return [
    ...(canGrow ? [`Highest possible price: ${highest} per hour`] : []),
    ...(prices.length > 0 && missing !== '' ? [`Prices exclude machines whose cloud reports none: ${missing}`] : []),
  ];
}

export function showGroupsPlan(ctx: Context, plan: GroupsPlan, { withDigest = ctx.choice.dryRun === true } = {}): void {
  const { cluster, steps, waits, configuration, others } = plan;
  ctx.ui.report(plan, (ui) => {
    if (hasChanges(plan)) ui.text(`Plan for cluster ${cluster}`);
    for (const line of plan.groups.flatMap(groupLines)) ui.text(line);
    for (const change of configuration) ui.text(changeLine(change));
    if (steps.length > 0)
      ui.table(steps, {
        '#': { figure: (_step, at) => at + 1 },
        DO: (step) => (step.as === undefined || step.do === 'init' ? step.do : `${step.do} (${step.as})`),
        ON: ({ on }) => compressNames(on),
        WHY: ({ why }) => why,
      });
    for (const { summary } of plan.resources) ui.text(summary);
    for (const notice of plan.notices) ui.warn(notice);
    for (const wait of waits) ui.warn(formatWaitWithEnd(wait));
    if (others.length > 0) ui.note(`Ignoring machines that belong to no group: ${compressNames(others)}`);
    if (plan.providers.length > 0) ui.text(quorumLine(plan));
    for (const note of priceNotes(plan)) ui.text(note);
    ui.text(summaryLine(plan));
    if (withDigest && hasChanges(plan)) ui.line(`Digest: ${plan.digest}`);
  });
}

function summaryLine(plan: GroupsPlan): string {
  const { cluster, waits, machines, leastMs } = plan;
  if (!hasChanges(plan))
    return waits.length === 0
      ? `Cluster ${cluster} matches the cluster file`
      : `Cluster ${cluster} differs from the cluster file, but no change is possible now`;

  const parts = [
    `${machines.before} → ${machines.after} machines`,
    ...priceParts(plan),
    formatMinDuration(leastMs === null ? null : { leastMs, calls: 0 }),
  ];
  return parts.filter((part) => part !== null).join(', ');
}
