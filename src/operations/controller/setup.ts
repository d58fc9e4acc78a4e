/** The operator's choices for the controller, which a reinstallation, a rotation and a restore keep. Pure. */
import * as v from 'valibot';

import { refuseNewerFormat } from '../../files/format-version.ts';
import type { ControllerSecrets } from '../../swarm/controller/secrets.ts';

/** The setup is one of the encrypted files, because earlier releases keep those and drop unknown keys. */
export const SETUP_FILE = 'setup.json';
const HOOK_FILE = 'files/hook';
const HOOK_PATH = /^(files\/hook|project\/\.belt\/hooks\/\w[\w-]*)$/;

const NamedSecret = v.object({
  name: v.string(),
  value: v.string(),
  /** Describes the secret in a prompt. */
  label: v.string(),
});
type NamedSecret = v.InferOutput<typeof NamedSecret>;

/** A null value removes the secret. */
export type SecretChange = Omit<NamedSecret, 'value'> & { readonly value: string | null };

/** It has no cloud credentials and none of the cluster's keys, which come from the operator's computer. */
export const ControllerSetup = v.object({
  version: v.literal(1),
  heals: v.boolean(),
  everyMs: v.number(),
  drainMs: v.number(),
  hook: v.nullable(v.string()),
  /** The variables from `--env`. */
  env: v.record(v.string(), v.string()),
  /** The hook programs as base64, by path. */
  files: v.record(v.pipe(v.string(), v.regex(HOOK_PATH)), v.string()),
  secrets: v.array(NamedSecret),
});
export type ControllerSetup = v.InferOutput<typeof ControllerSetup>;

export const DEFAULT_SETUP: ControllerSetup = {
  version: 1,
  heals: true,
  everyMs: 30_000,
  drainMs: 600_000,
  hook: null,
  env: {},
  files: {},
  secrets: [],
};

type Texts = Readonly<Record<string, string>>;
const only = (texts: Texts, isKept: (key: string) => boolean): Texts =>
  Object.fromEntries(Object.entries(texts).filter(([key]) => isKept(key)));

/** Throws `state_newer` for a later format. */
export function parseSetup(value: unknown): ControllerSetup {
  refuseNewerFormat(value, 1, "The controller's setup");
  return v.parse(ControllerSetup, value);
}

/** The stored setup, or the one that an earlier release's secrets amount to. */
export function setupIn(
  { env, files, hook }: ControllerSecrets,
  { everyMs, drainMs }: Pick<ControllerSetup, 'everyMs' | 'drainMs'>,
): ControllerSetup {
  const stored = files[SETUP_FILE];
  if (stored !== undefined) return parseSetup(JSON.parse(Buffer.from(stored, 'base64').toString()));
  const own = only(env, (name) => !/^(BELT|AWS|OS|DOCKER)_/.test(name));
  return { ...DEFAULT_SETUP, everyMs, drainMs, hook, env: own, files: only(files, (name) => HOOK_PATH.test(name)) };
}

export function withSetup(secrets: ControllerSecrets, setup: ControllerSetup): ControllerSecrets {
  const stored = Buffer.from(JSON.stringify(setup)).toString('base64');
  const files = { ...secrets.files, ...setup.files, [SETUP_FILE]: stored };
  return { ...secrets, env: { ...secrets.env, ...setup.env }, files, hook: setup.hook };
}

export function changedSecrets(secrets: readonly NamedSecret[], changes: readonly SecretChange[]): NamedSecret[] {
  const latest = new Map([...secrets, ...changes].map((secret) => [secret.name, secret]));
  return [...latest.values()].flatMap(({ value, ...rest }) => (value === null ? [] : [{ ...rest, value }]));
}

/** A key that is left out keeps the installed controller's value. */
export interface SetupChange {
  readonly heals: boolean;
  readonly everyMs?: number | undefined;
  readonly drainMs?: number | undefined;
  /** `NAME`, `NAME=VALUE`, or `NAME=` to remove a variable. */
  readonly env?: readonly string[] | undefined;
  readonly hook?: string | null | undefined;
  readonly secrets?: readonly SecretChange[] | undefined;
  /** The setup from a backup, to start from instead of the installed one. */
  readonly base?: ControllerSetup | undefined;
}

/** `collected` has this computer's variables and hooks. Its lifecycle hooks replace the installed ones. */
export function changedSetup(
  base: ControllerSetup,
  change: SetupChange,
  collected: Omit<ControllerSecrets, 'cluster'>,
): ControllerSetup {
  const { heals, everyMs = base.everyMs, drainMs = base.drainMs, env = [], secrets = [] } = change;
  const names = [...Object.keys(base.env), ...env.map((given) => given.split('=')[0])];
  const keepsHook = change.hook === undefined;
  return {
    version: 1,
    heals,
    everyMs,
    drainMs,
    hook: keepsHook ? base.hook : collected.hook,
    env: only({ ...base.env, ...collected.env }, (name) => names.includes(name) && !env.includes(`${name}=`)),
    files: {
      ...only(base.files, (name) => (name === HOOK_FILE ? keepsHook : change.base !== undefined)),
      ...only(collected.files, (name) => HOOK_PATH.test(name)),
    },
    secrets: changedSecrets(base.secrets, secrets),
  };
}

/** The setup's secrets, one phrase each, without values. */
export function describeSetup({ env, hook, secrets }: ControllerSetup): string[] {
  return [
    ...Object.keys(env).map((name) => `$${name}`),
    ...(/^https?:\/\//.test(hook ?? '') ? ['The URL of --hook'] : []),
    ...new Set(secrets.map(({ label }) => label)),
  ];
}
