/** Creates and configures clusters. */
import { existsSync } from 'node:fs';
import path from 'node:path';

import { BeltError, cmd, failureIn, isBeltError } from '../../errors.ts';
import { replaceFileSync } from '../../files/atomic-file.ts';
import { editedText, readUserText } from '../../files/user-text.ts';
import { clusterExists, clusterFiles, viewCluster } from '../../state/cluster.ts';
import { blocksSet, editConfig, fullPath } from '../../config/config-edit.ts';
import { configError, isSecretKey, withoutSecrets } from '../../config/config-problem.ts';
import { readCurrent, writeCurrent } from '../../state/home.ts';
import { DATA_PATH_PORT } from '../../net/ports.ts';
import { inForce, type Settings, unfitFor, winnerOver } from '../../config/settings.ts';
import type { DriverBlock } from '../../config/top-level-keys.ts';
import { consentToTyped, trustAll } from '../../workspace/consent.ts';
import type { FileClaim } from '../../config/consent.ts';
import { pluginClaims } from '../../workspace/plugin-consent.ts';
import { hookClaims } from '../../workspace/hooks.ts';
import { newCluster } from '../../workspace/new-cluster.ts';
import { resolveMe } from '../../workspace/network/own-address.ts';
import { agentCache } from '../../workspace/swarm-session.ts';
import { beltCommand } from '../../workspace/hints/command-line.ts';
import { requireSwarmPort } from '../../workspace/network/data-path-port.ts';
import { SILENT } from '../../workspace/listener.ts';
import { Workspace, type WorkspaceView } from '../../workspace/workspace.ts';
import { placeClaims, knownPlaces } from '../backup-store/store-access.ts';
import { affectsKeys, affectsLogins, affectsRules, followUpCommand } from './config-follow-up.ts';
import { reportSettings, reportUnusedSettings } from './report-settings.ts';
import { followSettings } from '../../workspace/inventory/follow-settings.ts';
import { endDryRun, stepOn } from '../../workspace/propose.ts';
import { protectProject } from '../keys/ignore-files.ts';
import { classOfKey } from '../../config/classes.ts';
import { confirmFacts } from '../../workspace/facts/confirm.ts';
import { requestKeys } from '../../workspace/facts/publish.ts';
import { readFactsCache } from '../../workspace/facts/cache.ts';
import { authorOf } from '../../planning/facts/fact.ts';
import { PERSONAL_KEYS, SETTING_WORK } from '../../planning/facts/withdrawals.ts';
import { doWork, recordAccess } from '../../workspace/withdrawals.ts';
import { networkSettings } from '../../workspace/network/network-settings.ts';
import { draftSettings } from '../../workspace/read-settings.ts';
import type { RuleChange } from '../../provision/firewall.ts';
import { allowedSources, confirmAccess } from '../../workspace/network/confirm-access.ts';
import { hasFirewalls, rememberRules, syncFirewalls } from '../../workspace/sync-firewalls.ts';

/** Creates and selects a cluster (`already` if an identical one exists). Throws `usage` or `config` beforehand. */
export async function createCluster(
  ws: Workspace,
  name: string,
  words: readonly string[],
): Promise<{ readonly folder: string; readonly already: boolean }> {
  const { home } = ws;
  const files = clusterFiles(home, name);
  const blocks = await ws.blocks();
  // Validate first, so that no cluster is created with an invalid configuration.
  const before = readOrEmpty(files.config);
  const config = editConfig(before, words, blocks, '', path.relative(ws.ports.cwd, files.config));
  validateDriverKeys(words, blocks, '');
  const isChanged = config !== before && words.length > 0;
  if (isChanged) await requireUsable(ws.with({ cluster: name }), { before, after: config });
  const settle = (): void => {
    if (isChanged) replaceFileSync(files.config, editedText(files.config, config));
    writeCurrent(home, { ...readCurrent(home), cluster: name });
  };
  const already = clusterExists(home, name);
  if (already) {
    viewCluster(home, name);
    if (isChanged)
      throw new BeltError('usage', `Cluster '${name}' already exists with a different configuration`, {
        hint: words.some((word) => isSecretKey(word.split('=')[0] ?? ''))
          ? cmd`belt --cluster ${name} cluster config`
          : cmd`belt --cluster ${name} cluster update ${words}`,
      });
    settle();
  } else await newCluster(home, name, ws.command, ws.ports, { settle });
  protectProject(ws);
  await consentToTyped(ws, editConfig('', words, blocks));
  await reportSettings(ws.with({ cluster: name }), { set: keysSetBy(words.filter(hasValue), '', blocks) });
  return { folder: files.folder, already };
}

export interface Configured {
  /** Whether the configuration already had these values. */
  readonly already: boolean;
  /** Commands that apply the change to existing machines. */
  readonly next: readonly string[];
  readonly rules: readonly RuleChange[];
}

/** Sets keys (`KEY=` removes one). Creates the `default` cluster if it is missing. Throws `usage`, `config`. */
export async function configureCluster(ws: Workspace, assignments: readonly string[]): Promise<Configured> {
  rejectMalformedAssignment(assignments);
  const blocks = await ws.blocks();
  const { words: given, remember } = await resolveMe(ws, assignments);
  // Tolerate an invalid configuration, because this command is used to fix it.
  const settings = await ws.settings().catch(() => null);
  const driver = settings?.driver ?? '';
  const typed = editConfig('', given, blocks, driver);
  validateDriverKeys(given, blocks, driver);
  const isNamed = given.some((word) => word.startsWith('driver='));
  const choice = settings === null || isNamed ? null : driverAfter(ws, settings, blocksSet(given, blocks, driver));
  const words = [...given, ...(choice?.words ?? [])];
  for (const [, port] of words.flatMap((word) => [/^(?:\w+\.)?data_path_port=(\d*)$/.exec(word) ?? []]))
    if (port !== undefined) await requireSwarmPort(ws, Number(port || DATA_PATH_PORT));
  const { config } = clusterFiles(ws.home, ws.clusterName);
  const stored = readOrEmpty(config);
  const draft = editConfig(stored, words, blocks, driver, path.relative(ws.ports.cwd, config));
  await requireUsable(ws, { before: stored, after: draft });
  const allKeys = keysSetBy(words, driver, blocks);
  if (allKeys.some(affectsLogins)) await verifyDraftLogins(ws, draft);
  // Only the keys, because a value can be a secret.
  endDryRun(ws, stepOn('update', [ws.clusterName], `set ${words.map((word) => word.split('=')[0]).join(', ')}`));
  const keys = allKeys.filter((key) => classOfKey(key) === 'fact');
  const unconfirmed = keys.length === 0 ? null : await confirmFacts(ws, { readOnly: true });
  const changesRules = settings !== null && keys.some(affectsRules) && hasFirewalls(ws);
  if (changesRules) {
    const former = allowedSources(ws, await ws.settings()).flat();
    await confirmAccess(ws, { former, settings: await draftSettings(ws, draft) });
    await rememberRules(ws);
  }
  const overrides = settings === null ? {} : ((await ws.settings()).facts?.overrides ?? {});
  const isFileUnchanged = await ws.establish(async ({ files }) => {
    protectProject(ws);
    const before = readOrEmpty(files.config);
    const after = editConfig(before, words, blocks, driver, path.relative(ws.ports.cwd, files.config));
    if (after !== before) replaceFileSync(files.config, editedText(files.config, after));
    return after === before;
  });
  const already = isFileUnchanged && !keys.some((key) => key in overrides);
  remember();
  await consentToTyped(ws, typed);
  await requestKeys(ws, keys, { withKeyFiles: settings !== null });
  await followSettings(ws.with({}, { listener: SILENT }));
  // The rules may be what keeps this computer from the managers, or will afterwards.
  const isUnreachable = changesRules && unconfirmed?.code === 'no_quorum';
  if (keys.length > 0 && !isUnreachable) await publishKeys(ws.with({}), unconfirmed);
  const rules = changesRules ? await applyStoredRules(ws.with({})) : [];
  if (isUnreachable) await publishKeys(ws.with({}), null);
  if (keys.includes('member_addresses')) await applyMemberAddresses(ws.with({}));
  if (settings !== null && keys.some(affectsKeys)) await applyPersonalKeys(ws.with({}), keys.filter(affectsKeys));
  if (choice !== null) ws.tell('driver_chosen', choice.notice);
  await warnAboutOverrides(ws, given);

  // The notice about the driver already explains that its block is unused.
  const set = keysSetBy(given.filter(hasValue), driver, blocks).filter((key) => choice === null || !key.includes('.'));
  await reportSettings(ws, { set, changed: already ? [] : keysSetBy(given, driver, blocks), before: settings });
  return { already, rules, next: already ? [] : followUpCommands(ws, allKeys) };
}

const hasValue = (word: string): boolean => !/^[^=]+=$/.test(word);

/** A configuration that is still invalid has no login to test. */
async function verifyDraftLogins(ws: Workspace, draft: string): Promise<void> {
  const settings = await draftSettings(ws, draft).catch(failureIn);
  if (!isBeltError(settings)) await (await import('./verify-logins.ts')).verifyLogins(ws, settings);
}

/**
 * Throws `config` if keys that are valid one by one would make later commands fail, as `open=2376` does. A configuration
 * with several errors can still be repaired step by step.
 */
async function requireUsable(ws: WorkspaceView, contents: { before: string; after: string }): Promise<void> {
  const failureWith = (content: string): Promise<BeltError | null> =>
    draftSettings(ws, content)
      .then(networkSettings)
      .then(() => null, failureIn);

  const failure = await failureWith(contents.after);
  if (failure === null) return;

  const earlier = await failureWith(contents.before);
  const withoutPlaces = (message: string): string[] => message.replaceAll(/:\d+(:\d+)?:/g, ':').split('\n');
  const known = withoutPlaces(earlier?.message ?? '').join();
  const [heading = '', ...problems] = withoutPlaces(failure.message);
  if ((problems.length > 0 ? problems : [heading]).some((problem) => !known.includes(problem.trim()))) throw failure;
}

async function applyStoredRules(ws: Workspace): Promise<RuleChange[]> {
  return syncFirewalls(ws).catch((cause: unknown) => {
    const message = `The setting is stored, but the firewall was not updated: ${failureIn(cause).message}`;
    throw new BeltError('partly', message, { cause, hint: cmd`belt network apply` });
  });
}

async function applyMemberAddresses(ws: Workspace): Promise<void> {
  await (await import('../hosts/host-rules.ts')).repairHostRules(ws).catch((cause: unknown) => {
    const message = `The setting is stored, but the servers' rules were not updated: ${failureIn(cause).message}`;
    throw new BeltError('partly', message, { cause, hint: cmd`belt network apply` });
  });
}

async function applyPersonalKeys(ws: Workspace, keys: readonly string[]): Promise<void> {
  const { updatePersonalKeys } = await import('../hosts/personal-keys.ts');
  const work = [PERSONAL_KEYS, ...keys.map((key) => SETTING_WORK + key)];
  await doWork(ws, work, () => updatePersonalKeys(ws)).catch(async (cause: unknown) => {
    const { message, hint } = failureIn(cause);
    // An added key narrows nothing, so its publication has left no work for a rerun.
    await recordAccess(ws, { due: [PERSONAL_KEYS] }).catch(failureIn);
    throw new BeltError('partly', `The setting is stored. ${message}`, { cause, hint });
  });
}

function keysSetBy(words: readonly string[], driver: string, blocks: readonly DriverBlock[]): string[] {
  const named = words.findLast((word) => word.startsWith('driver='))?.slice('driver='.length) ?? driver;
  return words.map((word) => fullPath(word.split('=')[0] ?? '', named, blocks).join('.'));
}

/** Only warns without quorum, because a setting such as `allow_from` may be what restores access. */
async function publishKeys(ws: WorkspaceView, earlier: BeltError | null): Promise<void> {
  const failure = earlier?.code === 'no_quorum' ? earlier : await confirmFacts(ws);
  if (failure === null) return;

  const message = `The change applies only to this folder so far: ${failure.message}`;
  if (failure.code !== 'no_quorum') throw new BeltError('partly', message, { cause: failure, hint: failure.hint });
  ws.tell('settings_unconfirmed', `${message}. Rerun the command when the managers are available.`);
}

/** Throws `config` for a `region` or `image` that the resulting driver would reject in every command. */
function validateDriverKeys(words: readonly string[], blocks: readonly DriverBlock[], driver: string): void {
  const named = words.findLast((word) => word.startsWith('driver='))?.slice('driver='.length) ?? driver;
  const block = blocks.find(({ name }) => name === named);
  const problems = words.flatMap((word) => {
    const [, key, text] = /^(region|image)=(.+)$/.exec(word) ?? [];
    const message = block === undefined || key === undefined ? null : unfitFor(block, key, text);
    return message === null ? [] : [{ place: word, message }];
  });
  if (problems.length > 0) throw configError(problems);
}

/** Warns about keys that were just set but are overridden by another source. */
async function warnAboutOverrides(ws: Workspace, words: readonly string[]): Promise<void> {
  // The settings of `ws` are those from before the change.
  const settings = await new Workspace(ws.ports, SILENT, ws.choice, ws.command).settings().catch(() => null);
  if (settings === null) return;
  const blocks = await ws.blocks();
  for (const word of words) {
    const [, key = '', text] = /^([^=]+)=(.+)$/s.exec(word) ?? [];
    const winner = winnerOver(settings, fullPath(key, settings.driver, blocks));
    if (winner !== undefined && String(winner.value) !== text)
      ws.tell('key_overruled', `${key} has no effect because ${winner.source} overrides it`);
  }
}

/** Throws `usage` with a corrected command for `region sgp1`, `region = sgp1` and `region: sgp1`. */
function rejectMalformedAssignment(assignments: readonly string[]): void {
  const isWellFormed = assignments.every((word) => /^[^=]+=/.test(word));
  const malformed = isWellFormed ? null : /^([a-z][\w.]*?)(?: ?[:=] ?| )([\w.:,/-]+)$/.exec(assignments.join(' '));
  const [, key = '', value = ''] = malformed ?? [];
  if (malformed !== null && !isSecretKey(key))
    throw new BeltError('usage', `Invalid argument '${key}': expected KEY=VALUE`, {
      hint: cmd`belt cluster update ${key}=${value}`,
    });
}

/** The driver to pin, or null. A sole block selects its driver, so a first key in `set` must not switch the cluster. */
function driverAfter(
  ws: WorkspaceView,
  { top, driver, driverSource }: Settings,
  set: readonly string[],
): { readonly words: readonly string[]; readonly notice: string } | null {
  const other = set.find((name) => name !== driver);
  if (top.driver !== undefined || other === undefined) return null;
  const machines = clusterExists(ws.home, ws.clusterName) ? Object.values(ws.cluster().state.machines) : [];
  if (driverSource === 'default' && !machines.some((machine) => machine.driver === driver))
    return set.length === 1 ? { words: [], notice: `New machines will use the ${other} driver` } : null;
  const command = beltCommand(['cluster', 'update', `driver=${other}`]);
  return {
    words: [`driver=${driver}`],
    notice: `New machines still use the ${driver} driver. To switch to ${other}, run: ${command}`,
  };
}

function followUpCommands(ws: WorkspaceView, keys: readonly string[]): string[] {
  const { files, state } = ws.cluster();
  const nodes = agentCache(files).bootstrapped.filter((name) => Object.hasOwn(state.machines, name));
  const next = keys.flatMap((key) => followUpCommand(key, nodes) ?? []);
  return [...new Set(next)];
}

/** Selects `name` as the current cluster. Returns false if it already is. Throws `unknown_cluster`. */
export function useCluster({ home }: WorkspaceView, name: string): boolean {
  viewCluster(home, name);
  const current = readCurrent(home);
  if (current.cluster === name) return false;
  writeCurrent(home, { ...current, cluster: name });
  return true;
}

export interface SettingRow {
  readonly key: string;
  /** `(set)` in place of a secret. */
  readonly value: unknown;
  /** The file, variable or flag that it comes from. */
  readonly source: string;
}

/** Returns the effective configuration. `trust` records consent to every effect of its files. Throws `config`. */
export async function configurationOf(
  ws: WorkspaceView,
  trust: boolean,
  setups: readonly FileClaim[] = [],
): Promise<SettingRow[]> {
  await confirmFacts(ws, { readOnly: true });
  const settings = await ws.settings();
  if (trust) {
    const programs = [...hookClaims(ws.home), ...pluginClaims(ws.home, ws.ports.env), ...setups];
    const { destinationClaims } = await import('../backup-store/destination.ts');
    await trustAll(ws, settings, [
      ...programs,
      ...destinationClaims(ws),
      ...placeClaims(ws.cluster().files, knownPlaces(ws)),
    ]);
  }
  reportUnusedSettings(ws, settings);
  const { driver, driverSource, top } = settings;
  const driverRows = Object.entries(await ws.driverOptions(driver, settings)).map(([key, value]) => {
    const source = inForce(settings, driver, key)?.source ?? 'default';
    return { key: `${driver}.${key}`, value, source };
  });
  const common = Object.entries(top).flatMap(([key, sourced]) =>
    key === 'driver' || sourced === undefined ? [] : [{ key, value: sourced.value as unknown, source: sourced.source }],
  );
  const rows = [...common, ...driverRows.filter(({ value }) => value !== undefined), ...keylessFacts(ws)];
  return [
    { key: 'driver', value: driver, source: driverSource },
    ...rows.map((row) => ({ ...row, value: withoutSecrets(row.key, row.value, '(set)') })),
  ];
}

/** The cluster's facts that a cluster file or a backup command sets. */
function keylessFacts(ws: WorkspaceView): SettingRow[] {
  const { facts } = readFactsCache(ws);
  return ['limits', 'backup-destination'].flatMap((key) => {
    const fact = facts[key];
    return fact?.value == null ? [] : { key, value: fact.value, source: `set by ${authorOf(fact)}` };
  });
}

function readOrEmpty(file: string): string {
  return existsSync(file) ? readUserText(file) : '';
}
