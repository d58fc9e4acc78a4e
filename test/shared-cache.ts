import { tmpdir } from 'node:os';
import path from 'node:path';

/**
 * Environment for a belt process that has a temporary home. With a cache of its own, each test would compile belt and
 * the agent again, and compress Node.js again.
 */
export const SHARED_CACHE = {
  XDG_CACHE_HOME: path.join(tmpdir(), `belt-test-cache-${process.getuid?.()}`),
  // On a terminal, a built belt would ask the registry for a newer release.
  BELT_UPDATE_NOTICE: 'no',
  AWS_EC2_METADATA_DISABLED: 'true',
};

/** Environment that keeps a Node.js process from connecting to other computers. */
export const LOOPBACK_ONLY = {
  NODE_OPTIONS: `--require ${JSON.stringify(path.join(import.meta.dirname, 'loopback-only.cjs'))}`,
};

/** Replaces {@link LOOPBACK_ONLY} where the machines are the run's own processes, containers or namespaces. */
export const OWN_MACHINES = { NODE_OPTIONS: '' };

/** A machine finds this registry closed at once, and gets its runtime from belt. belt then does not start npm either. */
export const NO_REGISTRY = { npm_config_registry: 'http://127.0.0.1:9' };
