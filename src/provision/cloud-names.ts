/**
 * Gives the machines of a relocated cluster aliases in their cloud, and hides that from the rest of belt.
 *
 * The controller of belt 0.7 and earlier knows no generations. When its region returns, it lists every machine with the
 * cluster's ID, and destroys those that have a name of its groups but are not its nodes. It leaves a machine with any
 * other name alone. It does not even record one whose name is invalid in belt, so it writes no firewall rules for it.
 */
import { BeltError } from '../errors.ts';
import { hasAlias } from '../machines/generation.ts';
import type { Machine } from '../machines/machine.ts';
import { type CreateOrder, type Created, type Driver, ListedInPart, type ListScope } from './driver.ts';

export interface AliasScheme {
  readonly aliasOf: (name: string) => string;
  readonly nameOf: (alias: string) => string;
}

/** `MG0` for `mg0`. That is as long as the name, and a valid host name. A name without letters gets a prefix. */
export const UPPER_CASE: AliasScheme = {
  aliasOf: (name) => (/[a-z]/.test(name) ? name.toUpperCase() : `Id${name}`),
  nameOf: (alias) => alias.replace(/^Id/, '').toLowerCase(),
};

/** `r-mg0` for `mg0`. A plugin's cloud may reject capital letters. belt manages no firewalls there. */
export const PREFIXED: AliasScheme = {
  aliasOf: (name) => `r-${name}`,
  nameOf: (alias) => alias.replace(/^r-/, ''),
};

export function withCloudNames(driver: Driver, { aliasOf, nameOf }: AliasScheme): Driver {
  const named = (machine: Machine): Machine =>
    hasAlias(machine) ? { ...machine, name: nameOf(machine.name) } : machine;

  function withAliases(scope: ListScope | undefined): ListScope | undefined {
    if (scope?.named === undefined) return scope;
    return { ...scope, named: { ...scope.named, names: scope.named.names.flatMap((name) => [name, aliasOf(name)]) } };
  }

  async function* createWithAliases(order: CreateOrder, signal: AbortSignal): AsyncIterable<Created> {
    const machines = order.machines.map((machine) => ({ ...machine, name: aliasOf(machine.name) }));
    // A lost machine may have its name or its alias, and some clouds ignore the case.
    const takenNames = (order.takenNames ?? []).flatMap((name) => [name, aliasOf(name)]);

    for await (const created of driver.create({ ...order, machines, takenNames }, signal))
      yield 'failed' in created ? failureOf(nameOf(created.failed), created.error) : named(created);
  }

  return {
    name: driver.name,
    abilities: driver.abilities,
    validate: (signal, image, regions) => driver.validate(signal, image, regions),
    verifyWrite: async (machine, cluster, signal) => driver.verifyWrite?.(machine, cluster, signal),
    ...(driver.tag && { tag: driver.tag.bind(driver) }),
    types: (signal, regions) => driver.types(signal, regions),
    create: (order, signal) => (hasAlias(order) ? createWithAliases(order, signal) : driver.create(order, signal)),
    async list(cluster, signal, scope) {
      try {
        return (await driver.list(cluster, signal, withAliases(scope))).map(named);
      } catch (error) {
        throw error instanceof ListedInPart ? new ListedInPart(error.machines.map(named), error.regions) : error;
      }
    },
    power: (ids, action, signal) => driver.power(ids, action, signal),
    resize: (ids, type, signal) => driver.resize(ids, type, signal),
    destroy: (ids, signal) => driver.destroy(ids, signal),
  };
}

function failureOf(name: string, cause: BeltError): Created {
  const { code, message, hint, reason } = cause;
  return { failed: name, error: new BeltError(code, message, { machine: name, hint, reason, cause }) };
}
