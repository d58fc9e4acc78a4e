/** Sends single requests to the proxy on this node. A firewall may admit only the load balancer from elsewhere. */
import { type ClientRequest, type IncomingHttpHeaders, request as plainRequest, STATUS_CODES } from 'node:http';
import { connect as connectHttp2 } from 'node:http2';
import { request as tlsRequest } from 'node:https';
import type { TLSSocket } from 'node:tls';
import type { RouteProbe } from '../../planning/domains/probe-verdict.ts';

export const PROXY_HOST = '127.0.0.1';
const USER_AGENT = 'belt-health-check';
/** The certificate is reported, and may come from a private CA. No request contains a secret. */
const ANY_CERTIFICATE = { rejectUnauthorized: false } as const;

export interface ProxyPorts {
  readonly http: number;
  readonly https: number;
}

export interface ProxyReply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** The proxy has sent this error itself, because it got no response from the service. */
  readonly isFromProxy: boolean;
}

/** Traefik's own errors have the name of their status as the body, and no content type. Null without a response. */
function replyTo(request: ClientRequest): Promise<ProxyReply | null> {
  let reply: ProxyReply | null = null;
  request.on('response', (response) => {
    const { statusCode: status = 0, headers } = response;
    reply = { status, headers, isFromProxy: false };
    response.on('error', () => undefined);

    const text = STATUS_CODES[status] ?? '';
    const mayBeOwn = status >= 500 && !headers['content-type'] && headers['content-length'] === String(text.length);
    if (!mayBeOwn) response.destroy();
    else
      response.once('data', (body: Buffer) => {
        reply = { status, headers, isFromProxy: body.toString() === text };
        response.destroy();
      });
  });
  return new Promise((resolve) =>
    request
      .on('error', () => undefined)
      .on('close', () => resolve(reply))
      .end(),
  );
}

export function requestOptions(port: number, host: string, path: string, signal: AbortSignal) {
  const headers = { host, 'user-agent': USER_AGENT };
  return replyTo(plainRequest({ host: PROXY_HOST, port, method: 'OPTIONS', path, headers, agent: false, signal }));
}

export interface PageRequest {
  readonly name: string;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
}

export async function requestPage(
  port: number,
  { name, path, headers }: PageRequest,
  signal: AbortSignal,
): Promise<{ reply: ProxyReply | null; certificate: RouteProbe['certificate']; isConnected: boolean }> {
  let certificate: RouteProbe['certificate'] = null;
  let isConnected = false;
  const request = tlsRequest({
    ...{ host: PROXY_HOST, port, servername: name, path, agent: false, signal, ...ANY_CERTIFICATE },
    headers: { host: name, 'user-agent': USER_AGENT, accept: '*/*', ...headers },
  });

  request.on('socket', (socket) =>
    socket.once('secureConnect', () => {
      isConnected = true;
      const shown = (socket as TLSSocket).getPeerX509Certificate();
      if (shown?.checkHost(name) === undefined) return;
      certificate = {
        notBefore: Date.parse(shown.validFrom),
        notAfter: Date.parse(shown.validTo),
        isTrusted: (socket as TLSSocket).authorized,
      };
    }),
  );
  return { reply: await replyTo(request), certificate, isConnected };
}

/** Whether a gRPC server answers. It need not implement the health service, because an error is an answer too. */
export function answersGrpc(port: number, { name, path }: PageRequest, signal: AbortSignal): Promise<boolean> {
  const session = connectHttp2(`https://${PROXY_HOST}:${port}`, { servername: name, ...ANY_CERTIFICATE });
  const headers = { ':method': 'POST', ':authority': name, ':path': path, 'content-type': 'application/grpc' };
  const emptyMessage = Buffer.alloc(5);

  return new Promise<boolean>((resolve) => {
    session.on('error', () => resolve(false));
    session
      .request({ ...headers, te: 'trailers', 'user-agent': USER_AGENT }, { signal })
      .on('response', (reply) =>
        resolve(reply[':status'] === 200 && /^application\/grpc/.test(`${reply['content-type']}`)),
      )
      .on('error', () => resolve(false))
      .on('close', () => resolve(false))
      .end(emptyMessage);
  }).finally(() => session.destroy());
}
