/** The Docker configs that hold a stack's variables. The CLI writes them, and the managers show them to tokens. Pure. */

/** Its value is the stack. It is no label of ownership, so a deploy token cannot change these configs. */
export const VARIABLES_LABEL = 'belt.variables';

export const storeName = (stack: string, revision: number): string => `belt-variables-${stack}-${revision}`;

/** The revision of the stack's variables that a config has, or null. */
export function storeRevision(
  stack: string,
  name: string,
  labels: Readonly<Record<string, string>> | null | undefined,
): number | null {
  const [, owner, revision] = /^belt-variables-(.+)-(\d{1,15})$/.exec(name) ?? [];
  return owner === stack && labels?.[VARIABLES_LABEL] === stack ? Number(revision) : null;
}

/**
 * A stack with variables has a release 0 in a newer format. belt 0.5 and earlier would deploy the local `.env`, and
 * this record makes them refuse.
 */
export const guardName = (stack: string): string => `belt-release-${stack}-0`;
