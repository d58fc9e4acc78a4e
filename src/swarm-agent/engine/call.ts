/** One call of the Engine API on its local socket. */
import { type IncomingMessage, request } from 'node:http';

interface EngineCall {
  readonly method: string;
  readonly path: string;
  readonly body?: object | undefined;
  readonly query?: Readonly<Record<string, string>> | undefined;
}

/** An error response from the Engine API. */
export interface EngineApiError extends Error {
  readonly statusCode: number;
  /** The response body. Null if it is not valid JSON. */
  readonly json: { readonly message?: string } | null;
}

/** Returns the parsed response. Rejects with {@link EngineApiError}, or with the socket's error. */
export async function askEngine<T>(
  socketPath: string,
  { method, path, body, query }: EngineCall,
  signal: AbortSignal,
): Promise<T> {
  const sent = method === 'POST' ? JSON.stringify(body ?? {}) : '';
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const headers = { 'content-type': 'application/json', 'content-length': Buffer.byteLength(sent) };
    const target = query === undefined ? path : `${path}?${new URLSearchParams(query)}`;
    request({ socketPath, method, path: target, headers: sent === '' ? {} : headers, signal, agent: false })
      .on('error', reject)
      .on('response', resolve)
      .end(sent);
  });
  const { statusCode = 0 } = response;
  let text = '';
  for await (const part of response.setEncoding('utf8')) text += part;
  const json = parsed(text);
  if (statusCode >= 200 && statusCode < 300) return json as T;
  const apiError: EngineApiError = Object.assign(new Error(text.trim() || `status ${statusCode}`), {
    statusCode,
    json: json as EngineApiError['json'],
  });
  throw apiError;
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
