/** Options that the commands for stacks and services share. */
import { parseDuration } from '../../workspace/duration.ts';
import { flag, text, textOr } from '../options.ts';

export const ATTACH = {
  interactive: { alias: 'i', ...flag('Pass stdin to the command') },
  tty: { alias: 't', ...flag('Allocate a terminal') },
  user: { alias: 'u', ...text('User name or ID to run as') },
} as const;

export const HEALTH_WAIT = {
  timeout: text('Time limit for the whole command (default: 10m, plus the waits of services and load balancers)'),
  'healthy-for': textOr('10s', 'Time that every task must stay healthy'),
} as const;

/** Reads {@link HEALTH_WAIT}. Throws `usage`. */
export function healthWait(args: { readonly timeout: string | undefined; readonly 'healthy-for': string }): {
  readonly timeoutMs: number | undefined;
  readonly healthyMs: number;
} {
  return {
    timeoutMs: args.timeout === undefined ? undefined : parseDuration(args.timeout, 'timeout'),
    healthyMs: /^0s?$/.test(args['healthy-for']) ? 0 : parseDuration(args['healthy-for'], 'healthy-for'),
  };
}
