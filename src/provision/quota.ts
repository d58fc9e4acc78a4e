/** Cloud account quotas, so that a request that exceeds one is reported before anything is created. Pure. */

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

/** What a new machine counts towards. `vcpus` is null if it is unknown. */
export interface Demand {
  readonly region: string;
  readonly vcpus: number | null;
}

/** Returns a message for each limit that the machines would exceed. */
export function exceededQuotas(quotas: readonly Quota[], machines: readonly Demand[]): string[] {
  return quotas.flatMap(({ of, region, most, used, advice }) => {
    const ordered = machines.filter((machine) => region === null || machine.region === region);
    const wanted = of === 'vCPUs' ? ordered.reduce((sum, { vcpus }) => sum + (vcpus ?? 0), 0) : ordered.length;
    if (used + wanted <= most) return [];
    const where = region === null ? '' : ` in ${region}`;
    return [
      `The account is limited to ${most} ${of}${where} and uses ${used}, so ${wanted} more will not fit. Create fewer machines or request a higher limit.${advice ? ` ${advice}` : ''}`,
    ];
  });
}
