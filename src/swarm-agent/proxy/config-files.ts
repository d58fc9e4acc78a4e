/** Stores the proxy's configuration: encrypted on disk for a reboot, and readable only in memory for Traefik. */
import * as v from 'valibot';

import { existsSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { writeText, readText, type AgentFiles } from '../identity/files.ts';
import { ProxyConfig } from '../protocol/proxy-calls.ts';
import type { SealedText } from '../store/records.ts';
import type { Sealer } from '../store/sealer.ts';
import { newSealingKey, createSealer } from '../store/sealer.ts';

const PURPOSE = 'proxy';
const FILE_BYTES_MAX = 32 << 20;
/** An operator and the controller can send at the same time. A larger difference is a clock that was corrected. */
const OVERTAKEN_MS = 60_000;

function sealerOf({ paths }: AgentFiles): Sealer {
  let key = readText(paths.proxyKey) ?? '';
  if (!/^[0-9a-f]{64}$/.test(key)) {
    key = newSealingKey().toString('hex');
    writeText(paths.proxyKey, key);
  }
  return createSealer(Buffer.from(key, 'hex'));
}

function publish({ paths }: AgentFiles, { file }: ProxyConfig): void {
  const text = gunzipSync(Buffer.from(file, 'base64'), { maxOutputLength: FILE_BYTES_MAX }).toString();
  writeText(paths.proxyRoutes, text, { synced: false });
}

/** Returns the configuration, and gives it to Traefik if a reboot has removed it. A damaged one is sent again. */
export function loadProxyConfig(files: AgentFiles): ProxyConfig | null {
  try {
    const stored = readText(files.paths.proxy);
    if (stored === null) return null;

    const config = v.parse(ProxyConfig, JSON.parse(sealerOf(files).open(PURPOSE, stored as SealedText)));
    if (!existsSync(files.paths.proxyRoutes)) publish(files, config);
    return config;
  } catch {
    return null;
  }
}

/** Ignores a configuration that was read shortly before the stored one. Throws `disk`. */
export function saveProxyConfig(files: AgentFiles, config: ProxyConfig): void {
  const behindMs = (loadProxyConfig(files)?.readAt ?? 0) - config.readAt;
  if (behindMs > 0 && behindMs < OVERTAKEN_MS) return;

  // Traefik comes first, so that a full disk does not withhold a renewed certificate.
  publish(files, config);
  writeText(files.paths.proxy, sealerOf(files).seal(PURPOSE, JSON.stringify(config)));
  // On a host that was adopted again, the earlier cluster's routes would replace these at the next boot.
  files.wipeDetachedRoutes();
}
