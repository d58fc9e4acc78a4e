/** Whether the engine limits the size of container logs. Its API does not report the default log options. */
import { readFileSync } from 'node:fs';

interface LogConfig {
  readonly 'log-driver'?: unknown;
  readonly 'log-opts'?: { readonly 'max-size'?: unknown };
}

/** False if the file cannot be read. */
export function hasUnboundedLogs(file = '/etc/docker/daemon.json'): boolean {
  try {
    const config = JSON.parse(readFileSync(file, 'utf8').trim() || '{}') as LogConfig;
    return (config['log-driver'] ?? 'json-file') === 'json-file' && (config['log-opts']?.['max-size'] ?? '-1') === '-1';
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ENOENT';
  }
}
