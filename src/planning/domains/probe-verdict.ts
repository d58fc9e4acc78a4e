/** Judges what one proxy has answered to the probe of a route. Pure. */
import * as v from 'valibot';

import { PROBE_LABEL } from './route-options.ts';
import type { ProxyRoute } from './routes.ts';

const Time = v.pipe(v.number(), v.minValue(0), v.maxValue(8.64e15));

/**
 * `answered` and `grpc`: the service has responded. `loop` and `misdirected`: with redirects that lead nowhere.
 * `refused`: the proxy cannot connect. `closed`, `not-http` and `timeout`: it can, but gets no valid response.
 * `no-tls`: the probe cannot connect to the proxy.
 */
const OUTCOMES = [
  'answered',
  'grpc',
  'loop',
  'misdirected',
  'refused',
  'closed',
  'not-http',
  'timeout',
  'no-tls',
] as const;
export type ProbeOutcome = (typeof OUTCOMES)[number];

export const RouteProbe = v.object({
  site: v.pipe(v.string(), v.maxLength(500)),
  /** Null without a response. */
  status: v.nullable(v.number()),
  /** Null unless the proxy presents a certificate for this name. */
  certificate: v.nullable(v.object({ notBefore: Time, notAfter: Time, isTrusted: v.optional(v.boolean()) })),
  /** Agents of earlier releases report only the status. */
  seen: v.optional(
    v.object({
      outcome: v.picklist(OUTCOMES),
      /** The path of the last request. A URL if it is on another host. */
      url: v.pipe(v.string(), v.maxLength(200), v.regex(/^[!-~]*$/)),
      ms: v.number(),
      /** The service has answered another request. */
      speaksHttp: v.boolean(),
      /** A task on the proxy's node passes a health check. */
      isChecked: v.optional(v.boolean()),
    }),
  ),
});
export type RouteProbe = v.InferOutput<typeof RouteProbe>;

export interface ProbeVerdict {
  /** `down` rolls a release back. `faulty` does not, because the service may well serve its other pages. */
  readonly level: 'ok' | 'faulty' | 'down';
  /** What the probe saw, and who sent it. */
  readonly seen: string;
  readonly remedy: string | null;
}

const CHOOSE_PATH = `If visitors use other paths, name one in the label ${PROBE_LABEL}`;
export const LISTEN_EVERYWHERE = 'The server must listen on 0.0.0.0. For Next.js, set HOSTNAME=0.0.0.0';

const verdict = (level: ProbeVerdict['level'], seen: string, remedy: string | null = null): ProbeVerdict => ({
  level,
  seen,
  remedy,
});

function judgeStatus({ probePath }: ProxyRoute, status: number, seen: string): ProbeVerdict {
  // A web server in the service has lost its application.
  if (status === 502 || status === 504) return verdict('down', seen);
  if (probePath !== undefined) return verdict(status >= 400 ? 'faulty' : 'ok', seen);

  if (status === 400 || status === 421)
    return verdict(
      'faulty',
      seen,
      `Check that the server accepts this name, and plain HTTP on this port. ${CHOOSE_PATH}`,
    );
  return status >= 500 ? verdict('faulty', seen, CHOOSE_PATH) : verdict('ok', seen);
}

export function judgeProbe(route: ProxyRoute, { status, seen }: RouteProbe): ProbeVerdict {
  if (seen === undefined) {
    const request = `GET ${route.path || '/'}`;
    if (status === null) return verdict('down', `${request} got no response`);
    return judgeStatus({ ...route, probePath: undefined }, status, `${request} got status ${status} through the proxy`);
  }

  const request = `GET ${seen.url}`;
  const seconds = Math.round(seen.ms / 1000);
  const level = seen.speaksHttp || seen.isChecked || route.isChecked ? 'faulty' : 'down';
  switch (seen.outcome) {
    case 'answered': {
      const sender = route.redirect === undefined ? 'the service' : 'the proxy';
      const delay = seconds > 1 ? ` after ${seconds}s` : '';
      return judgeStatus(route, status ?? 0, `${request} got status ${status} from ${sender}${delay}`);
    }
    case 'grpc':
      return verdict('ok', 'a gRPC call got an answer from the service');
    case 'loop':
      return verdict(
        'faulty',
        `${request} got status ${status} from the service in a redirect loop`,
        "Make the server trust X-Forwarded-Proto, and check its own idea of the site's name",
      );
    case 'misdirected':
      return verdict(
        'faulty',
        `the service redirects to ${seen.url}, which visitors cannot reach`,
        "Set the server's public URL, or make its redirects relative",
      );
    case 'refused':
      return verdict('down', `the proxy cannot connect for ${request}`, `Check the port. ${LISTEN_EVERYWHERE}`);
    case 'closed':
      return verdict(
        level,
        `${request} got status ${status} from the proxy, because the connection ended`,
        CHOOSE_PATH,
      );
    case 'not-http':
      return verdict(
        seen.speaksHttp ? 'faulty' : 'down',
        `${request} got status 500 from the proxy, because the response is not HTTP/1.1`,
        'The port must speak HTTP/1.1 or gRPC, without TLS',
      );
    case 'timeout':
      return verdict(level, `${request} got no response from the service in ${seconds}s`, CHOOSE_PATH);
    case 'no-tls':
      return verdict('faulty', 'the probe cannot connect to port 443 of the proxy');
  }
}
