/** Suggests drivers for misspelled names and for the names that other tools use. Pure. */
import { BeltError } from '../errors.ts';
import { closest } from '../input/closest.ts';

const ALIASES: Readonly<Record<string, string>> = {
  do: 'digitalocean',
  aws: 'ec2',
  amazon: 'ec2',
  amazonec2: 'ec2',
  az: 'azure',
  azurerm: 'azure',
  os: 'openstack',
  nova: 'openstack',
  hcloud: 'hetzner',
  hetznercloud: 'hetzner',
  none: 'generic',
  ssh: 'generic',
  hosts: 'generic',
  container: 'docker',
  virtualbox: 'local',
};

/** Suggests a driver in `known` for an unknown name. Returns undefined if there is no close match. */
export function suggestDriver(name: string, known: readonly string[]): string | undefined {
  const lowercase = name.toLowerCase();
  const alias = Object.hasOwn(ALIASES, lowercase) ? ALIASES[lowercase] : undefined;
  return alias ?? closest(lowercase, known) ?? undefined;
}

/** Builds the `config` error for an unknown driver. */
export function unknownDriver(name: string, known: readonly string[]): BeltError {
  const suggestion = suggestDriver(name, known);
  const suffix = suggestion === undefined ? '' : `. Did you mean ${suggestion}?`;
  return new BeltError('config', `Unknown driver '${name}'${suffix}`, {
    hint: `Available drivers: ${known.join(', ')}.`,
    slip: suggestion === undefined ? undefined : { typed: name, meant: suggestion },
  });
}
