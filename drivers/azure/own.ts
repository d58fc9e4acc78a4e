/** What in a cluster's resource group is belt's: users put things of their own there too. Pure. */

/**
 * As `setName` calls a scale set, after which Azure calls its members and their disks; and as Azure calls their
 * interfaces and addresses. These may lack the set's tags.
 */
const OF_A_SET = /^set-[0-9a-f]{12}-|^(nic|ip)-(set-[0-9a-f]{12}-.*)?[0-9a-f]{8}$/i;

/** Whether belt made it, or Azure did for a scale set of belt's. A machine's disk is born with the machine's tags. */
export function isOwn(one: {
  readonly name?: string | undefined;
  readonly tags?: Readonly<Record<string, string>> | undefined;
}): boolean {
  return one.tags?.['belt'] !== undefined || OF_A_SET.test(one.name ?? '');
}
