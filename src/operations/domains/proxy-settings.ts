/** Reads the files that the proxy's settings name, and stores the settings in the cluster. */
import { createPrivateKey } from 'node:crypto';
import { existsSync, statSync } from 'node:fs';
import path from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { cmd, BeltError } from '../../errors.ts';
import type { KeyPair } from '../../planning/domains/traefik.ts';
import { chainWarnings, parseChain, whyUnusable } from '../../swarm/domains/certificate-chain.ts';
import { KeyRing } from '../../swarm/domains/key-ring.ts';
import type { ProxyEntry } from '../../planning/domains/settings.ts';
import type { StoredProxy } from '../../swarm/domains/records.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import type { WorkspaceView, Workspace } from '../../workspace/workspace.ts';
import { clusterNamedIn } from '../../config/cluster-file.ts';
import { readDeclared, findUpward } from '../declaration/declared.ts';
import { publishFacts, noteFacts } from '../../workspace/facts/publish.ts';
import { proxyRecord, proxyKeysRecord } from '../../swarm/domains/records.ts';
import { readUserText } from '../../files/user-text.ts';
import { protectProject } from '../keys/ignore-files.ts';
import { rememberSecret } from '../keys/portable-secrets.ts';

const PEM_BYTES_MAX = 32_000;

/** Undefined keeps what the cluster has, because a colleague may not have the files. */
export interface LoadedProxySettings {
  readonly settings: ProxyEntry;
  readonly acmeCa: string | null | undefined;
  readonly own: KeyPair | null | undefined;
  /** The absolute path of the key in `own`. */
  readonly keyFile?: string | undefined;
}

const invalid = (key: string, why: string): BeltError =>
  new BeltError('config', `Invalid proxy.${key}: ${why}`, { hint: cmd`belt proxy config --help` });

function readPem<T>(key: string, file: string, parse: (text: string) => T): T {
  const facts = statSync(file, { throwIfNoEntry: false });
  if (!facts?.isFile()) throw invalid(key, `${file} not found`);
  if (facts.size > PEM_BYTES_MAX) throw invalid(key, `${file} is larger than 32 kB`);

  const text = readUserText(file);
  try {
    return parse(text);
  } catch {
    throw invalid(
      key,
      `${file} is not ${key === 'key' ? 'an unencrypted private key' : 'a complete certificate chain'} in PEM format`,
    );
  }
}

function readOwnPair(certificateFile: string, keyFile: string, now: number): KeyPair {
  const chain = readPem('certificate', certificateFile, parseChain);
  const key = readPem('key', keyFile, createPrivateKey);
  const [leaf] = chain;
  if (!leaf?.checkPrivateKey(key) && chain.some((one) => one.checkPrivateKey(key)))
    throw invalid('certificate', `the site's certificate must come first in ${certificateFile}, before its issuers`);
  if (!leaf?.checkPrivateKey(key))
    throw invalid('key', `it does not belong to the first certificate in ${certificateFile}`);

  const flaw = whyUnusable(chain, now);
  if (flaw !== null) throw invalid('certificate', flaw);
  return { chain: chain.join(''), key: key.export({ type: 'pkcs8', format: 'pem' }).toString() };
}

/** Paths are relative to `folder`. Throws `config`. */
export function loadProxySettings(
  ws: WorkspaceView,
  settings: ProxyEntry,
  folder: string,
  stored: StoredProxy,
): LoadedProxySettings {
  const at = (key: 'acme_ca' | 'certificate' | 'key'): string => path.resolve(folder, settings[key] ?? '');
  const load = <T>(keys: readonly Parameters<typeof at>[0][], read: () => T): T | null | undefined => {
    if (keys.some((key) => settings[key] === undefined)) return null;
    const isStored = keys.every((key) => settings[key] === stored.settings?.[key]);
    return isStored && keys.some((key) => !existsSync(at(key))) ? undefined : read();
  };

  return {
    settings,
    acmeCa: load(['acme_ca'], () => readPem('acme_ca', at('acme_ca'), parseChain).join('')),
    own: load(['certificate', 'key'], () => readOwnPair(at('certificate'), at('key'), ws.ports.now())),
    keyFile: at('key'),
  };
}

/** An outdated folder must not bring back the certificate that a colleague has renewed under the same path. */
export async function withoutOlderCertificate(
  ws: WorkspaceView,
  swarm: Swarm,
  loaded: LoadedProxySettings,
): Promise<LoadedProxySettings> {
  const [{ settings }, { own }] = await Promise.all([proxyRecord.value(swarm), proxyKeysRecord.value(swarm)]);
  if (!loaded.own || own === null || ws.choice.revert || settings?.certificate !== loaded.settings.certificate)
    return loaded;
  if (Date.parse(parseChain(loaded.own.chain)[0]?.validFrom ?? '') >= own.notBefore) return loaded;
  // Earlier releases stored certificates that no client accepts.
  if (whyUnusable(parseChain(own.chain), ws.ports.now()) !== null) return loaded;

  ws.tell('setting_outdated', `The cluster keeps its certificate, which is newer than ${loaded.settings.certificate}`);
  return { ...loaded, own: undefined };
}

/** The keys whose values or files differ from the cluster's. */
export async function changedProxyKeys(
  swarm: Swarm,
  { settings, acmeCa, own }: LoadedProxySettings,
): Promise<(keyof ProxyEntry)[]> {
  const [stored, keys] = await Promise.all([proxyRecord.value(swarm), proxyKeysRecord.value(swarm)]);
  const names = Object.keys({ ...stored.settings, ...settings }) as (keyof ProxyEntry)[];

  const changed = new Set(names.filter((key) => !isDeepStrictEqual(settings[key], stored.settings?.[key])));
  if (acmeCa !== undefined && acmeCa !== stored.acmeCa) changed.add('acme_ca');
  if (own !== undefined && own?.chain !== keys.own?.chain) changed.add('certificate');
  return [...changed];
}

export function warnOfChain(ws: WorkspaceView, { settings, own }: Pick<LoadedProxySettings, 'settings' | 'own'>): void {
  for (const why of own ? chainWarnings(parseChain(own.chain), ws.ports.now()) : [])
    ws.tell('domain_problem', `Clients may reject ${settings.certificate}, because ${why}`);
}

export async function storeProxySettings(
  ws: Workspace,
  swarm: Swarm,
  { settings, acmeCa, own, keyFile }: LoadedProxySettings,
): Promise<void> {
  if (own && keyFile !== undefined) {
    rememberSecret(ws, 'site', readUserText(keyFile), keyFile);
    protectProject(ws);
  }

  warnOfChain(ws, { settings, own });
  if (own !== undefined) {
    const encrypted = own && (await KeyRing.open(swarm)).encrypt(own);
    await proxyKeysRecord.merge(swarm, (keys) => ({ ...keys, own: encrypted }), ws.signal);
  }
  await proxyRecord.update(swarm, (proxy) => ({
    ...proxy,
    settings,
    acmeCa: acmeCa === undefined ? proxy.acmeCa : acmeCa,
  }));

  noteFacts(ws, { proxy: settings });
  await publishFacts(ws, swarm);
}

/** The cluster file's settings, so that the first deployment uses them even if they were never applied. */
export async function unappliedProxySettings(ws: Workspace, stored: StoredProxy): Promise<LoadedProxySettings | null> {
  const file = findUpward(ws.ports.cwd);
  if (file === null || stored.settings !== null) return null;
  if ((clusterNamedIn(readUserText(file)) ?? ws.clusterName) !== ws.clusterName) return null;

  const { proxy } = (await readDeclared(ws, undefined)).sections;
  return proxy === undefined ? null : loadProxySettings(ws, proxy, path.dirname(file), stored);
}
