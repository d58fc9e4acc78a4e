/** Cloud account quotas, so that a request that exceeds one is reported before anything is created. Pure. */
import type { OrderedMachine } from '../machines/machine.ts';

/** One limit of an account. */
export interface Quota {
  /** The resource that the limit counts. */
  readonly of: 'machines' | 'vCPUs' | 'public addresses';
  /** Null if the limit applies to all regions together. */
  readonly region: string | null;
  readonly most: number;
  readonly used: number;
  /** What a higher limit requires, as a sentence. */
  readonly advice?: string;
}

/** Fetches the account limits for these regions. `spot` selects the limits for interruptible machines. */
export type QuotaReader = (regions: readonly string[], signal: AbortSignal, spot: boolean) => Promise<readonly Quota[]>;

/** Makes a new account report its quotas in these regions. It is free, and does nothing for any other account. */
export type Activation = (regions: readonly string[], signal: AbortSignal) => Promise<void>;

/** Returns a message for each limit that the machines would exceed. `vcpus` is per machine, or null if unknown. */
export function exceededQuotas(
  quotas: readonly Quota[],
  machines: readonly OrderedMachine[],
  vcpus: number | null,
): string[] {
  return quotas.flatMap(({ of, region, most, used, advice }) => {
    const ordered = machines.filter((machine) => region === null || machine.region === region).length;
    const wanted = of === 'vCPUs' ? ordered * (vcpus ?? 0) : ordered;
    if (used + wanted <= most) return [];
    const where = region === null ? '' : ` in ${region}`;
    return [
      `The account is limited to ${most} ${of}${where} and uses ${used}, so ${wanted} more will not fit. Create fewer machines or request a higher limit.${advice ? ` ${advice}` : ''}`,
    ];
  });
}
