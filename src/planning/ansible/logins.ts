/** How Ansible would log in to a host of its inventory. Pure. */
import { USER_NAME } from '../../machines/user-option.ts';
import type { InventoryHost, Variable, Variables } from './inventory.ts';

/** A setting that belt can use, or why it cannot. Undefined if it is not set. */
export type Setting = { readonly value: string } | { readonly problem: string } | undefined;

export interface Login {
  readonly connection: Setting;
  readonly address: Setting;
  readonly user: Setting;
  readonly port: Setting;
  readonly keyFile: Setting;
}

/** What applies to all hosts. */
export interface AnsibleDefaults {
  /** Variables such as `ansible_user`, from `ansible.cfg` and the environment. The inventory overrides them. */
  readonly variables: Variables;
  /** Ansible's own variables, such as `playbook_dir`. */
  readonly builtIn: ReadonlyMap<string, string>;
}

const REFERENCE = /\{\{ *(\w+) *\}\}/g;
/** Limits the text of a value, and the references that are followed for it. */
const VALUE_MAX = { characters: 1_024, references: 16 } as const;

/** Replaces references such as `{{ deploy_user }}`. Null for any other template, and for an encrypted value. */
function evaluate(text: string, host: InventoryHost, { builtIn }: AnsibleDefaults): string | null {
  let result = text;
  for (let step = 0; step < VALUE_MAX.references && result.length <= VALUE_MAX.characters; step += 1) {
    if (result.includes('$ANSIBLE_VAULT')) return null;

    const [reference, key = ''] = [...result.matchAll(REFERENCE)][0] ?? [];
    if (reference === undefined) return /\{[{%]/.test(result) ? null : result;

    const value = key === 'inventory_hostname' ? host.name : (builtIn.get(key) ?? host.variable(key)?.text);
    if (value === null || value === undefined) return null;
    result = result.replace(reference, () => value);
  }
  return null;
}

interface Rule {
  /** Ansible keeps the older names with `ssh_`, which take precedence. */
  readonly keys: readonly string[];
  readonly isValid?: (value: string) => boolean;
}

const RULES: Readonly<Record<keyof Login, Rule>> = {
  connection: { keys: ['ansible_connection'] },
  address: { keys: ['ansible_ssh_host', 'ansible_host'] },
  user: { keys: ['ansible_ssh_user', 'ansible_user'], isValid: (value) => USER_NAME.test(value) },
  port: {
    keys: ['ansible_ssh_port', 'ansible_port'],
    isValid: (value) => /^\d+$/.test(value) && Number(value) >= 1 && Number(value) <= 65_535,
  },
  keyFile: { keys: ['ansible_ssh_private_key_file', 'ansible_private_key_file'] },
};

function settingOf(host: InventoryHost, { keys, isValid }: Rule, defaults: AnsibleDefaults): Setting {
  const candidates = [
    ...keys.map((key) => [key, host.variable(key)] as const),
    ...keys.map((key) => [key, defaults.variables.get(key)] as const),
  ];
  const found = candidates.find((one): one is [string, Variable] => one[1] !== undefined && one[1].text !== null);
  if (found === undefined) return undefined;

  const [key, { text, place }] = found;
  const problem = (what: string): Setting => ({ problem: `${place}: ${key} of ${host.name} ${what}` });
  if (typeof text !== 'string') return problem('must be a single value');

  const value = evaluate(text, host, defaults);
  if (value === null) return problem('is a template or encrypted, and belt cannot evaluate it');
  return isValid?.(value) === false ? problem(`is invalid: ${JSON.stringify(value)}`) : { value };
}

export const loginOf = (host: InventoryHost, defaults: AnsibleDefaults): Login => ({
  connection: settingOf(host, RULES.connection, defaults),
  address: settingOf(host, RULES.address, defaults),
  user: settingOf(host, RULES.user, defaults),
  port: settingOf(host, RULES.port, defaults),
  keyFile: settingOf(host, RULES.keyFile, defaults),
});

export const usableValue = (setting: Setting): string | undefined =>
  setting !== undefined && 'value' in setting ? setting.value : undefined;

export const problemOf = (setting: Setting): string | undefined =>
  setting !== undefined && 'problem' in setting ? setting.problem : undefined;
