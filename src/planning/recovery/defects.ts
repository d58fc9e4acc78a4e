/**
 * Nodes that belt keeps drained, because they work but are not fit for tasks. A label of the node records why, and the
 * availability that it should have had. Activating the node accepts it. Pure.
 */
import { BeltError } from '../../errors.ts';
import { type Command, cmd } from '../../hint.ts';
import { failureText } from '../../machines/outcome-error.ts';
import { compressNames } from '../../range/compress.ts';
import type { Availability } from '../../schemas/shapes.ts';
import type { NodeSettings } from '../lifecycle/node-spec.ts';
import type { Workload } from '../tasks/workload.ts';

export const DEFECT_LABEL = 'belt.defect';

/** The `reason` of an error about a node whose overlay traffic does not get through. */
export const BLOCKED_OVERLAY = 'blocked overlay';

export type DefectCause = 'cloud-init' | 'overlay';

/** The cause, or null if the node has no defect or was accepted. */
export function defectOf({ labels, availability }: NodeSettings): DefectCause | null {
  const label = labels[DEFECT_LABEL];
  if (label === undefined || availability !== 'drain') return null;
  return label.startsWith('overlay') ? 'overlay' : 'cloud-init';
}

/** The settings that the node should have had. A successor inherits these, because the defect was the machine's. */
export function withoutDefect(settings: NodeSettings): NodeSettings {
  const { [DEFECT_LABEL]: label, ...labels } = settings.labels;
  if (defectOf(settings) === null) return { labels, availability: settings.availability };

  const intended = (['drain', 'pause'] as const).find((one) => label?.endsWith(`:${one}`));
  return { labels, availability: intended ?? 'active' };
}

/** The view of a recovery, which puts data on a node although its services have to wait for the node's activation. */
export function ignoringDefects<View extends { readonly workload: Workload }>(view: View): View {
  const nodes = view.workload.nodes.map((node) => ({ ...node, availability: withoutDefect(node).availability }));
  return { ...view, workload: { ...view.workload, nodes } };
}

export const defectLabel = (cause: DefectCause, intended: Availability): string =>
  intended === 'active' ? cause : `${cause}:${intended}`;

/** The defects that one recovery has found. */
export class Defects {
  readonly #errors = new Map<string, Map<DefectCause, BeltError>>();

  add(machine: string, error: BeltError): void {
    const cause = error.reason === BLOCKED_OVERLAY ? 'overlay' : 'cloud-init';
    this.#errors.set(machine, new Map(this.#errors.get(machine)).set(cause, error));
  }

  /** A failed cloud-init takes precedence, because an open port does not end it. */
  causeOf(machine: string): DefectCause | null {
    const errors = this.#errors.get(machine);
    if (errors === undefined) return null;
    return errors.has('cloud-init') ? 'cloud-init' : 'overlay';
  }

  /** Only the overlay's error keeps its hint, because the recovery names the command that accepts all machines. */
  describe(machine: string): string[] {
    return [...(this.#errors.get(machine) ?? [])].map(([cause, error]) =>
      cause === 'overlay' ? failureText(error) : error.message,
    );
  }

  get isEmpty(): boolean {
    return this.#errors.size === 0;
  }
}

export interface DrainedNode {
  readonly name: string;
  readonly cause: DefectCause;
  /** Empty if an earlier command has found the defect. */
  readonly details: readonly string[];
}

export const DEFECT_TEXTS: Readonly<Record<DefectCause, string>> = {
  'cloud-init': 'cloud-init has failed',
  overlay: 'its overlay traffic does not get through',
};

/** An error lists the details of this many nodes. */
const LISTED_MAX = 10;

export function acceptCommand(nodes: readonly Pick<DrainedNode, 'name' | 'cause'>[]): Command {
  const activate = cmd`belt swarm activate ${compressNames(nodes.map(({ name }) => name))}`;
  const failed = nodes.filter(({ cause }) => cause === 'cloud-init').map(({ name }) => name);
  if (failed.length === 0) return activate;
  return cmd`belt bootstrap --accept-cloud-init ${compressNames(failed)} && ${activate}`;
}

/** The error that ends a recovery. Its command comes first, because `failure` may follow from the drained nodes. */
export function withDrainedNodes(failure: BeltError | null, nodes: readonly DrainedNode[]): BeltError | null {
  if (nodes.length === 0) return failure;

  const details = nodes
    .slice(0, LISTED_MAX)
    .flatMap(({ name, cause, details: own }) => (own.length > 0 ? own : `${name}: ${DEFECT_TEXTS[cause]}`));
  const lines = [
    `These nodes have joined, but stay drained: ${compressNames(nodes.map(({ name }) => name))}`,
    ...details.map((line) => `  ${line}`),
  ];
  if (failure !== null) lines.push(failureText(failure));

  const text = 'Services that require these nodes wait. Fix the cause, or accept the machines as they are.';
  return new BeltError('partly', lines.join('\n'), {
    cause: failure ?? undefined,
    hint: { commands: [acceptCommand(nodes)], text, verbatim: true },
  });
}

/** Whether Docker gives this as the reason for a task that no node can take. */
export const isUnschedulable = (reason: string | null): boolean => reason?.startsWith('no suitable node') === true;
