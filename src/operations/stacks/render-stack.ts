/**
 * Has this computer's `docker stack deploy` convert a stack file, so that Docker's own conversion and registry logins
 * apply. The client talks to an empty stand-in for a manager, which records what it would create.
 */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type IncomingMessage } from 'node:http';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { json } from 'node:stream/consumers';
import * as v from 'valibot';

import { BeltError, cmd, failureIn } from '../../errors.ts';
import { ContainerServiceSpec } from '../../planning/docker/objects.ts';
import { storedDigest } from '../../planning/images/reference.ts';
import { loginIn } from '../../planning/images/registry-login.ts';
import { EXTENSION, mapValues, type StackFile } from '../../planning/stacks/compose.ts';
import { type LiveSpec, shortName } from '../../planning/stacks/live.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { runDockerAt } from '../engines/docker-stack.ts';
import { messagesIn } from './run-compose.ts';

export interface RenderedService {
  /** Networks, configs and secrets are referred to by name. */
  readonly spec: LiveSpec;
  /** The login for its image, as the header `X-Registry-Auth` takes it. */
  readonly login: string | undefined;
}

export interface RenderedStack {
  readonly services: ReadonlyMap<string, RenderedService>;
  /** The bodies that create the stack's own networks. */
  readonly networks: readonly { readonly Name: string }[];
}

/** A version that current clients accept. Older clients use their own. */
const API_VERSION = '1.45';
/** Lines of the client that report no error. */
const CHATTER = /^(Since --detach|In a future release|Creating |Updating )/;

/** Renders `files`, of which `-` is `input`. Throws `failed` with the client's message. */
export async function renderFiles(
  ws: WorkspaceView,
  stack: string,
  files: readonly string[],
  input: string,
): Promise<RenderedStack> {
  const services = new Map<string, RenderedService>();
  const networks: { Name: string }[] = [];
  const answer = async (request: IncomingMessage): Promise<unknown> => {
    const { pathname, searchParams } = new URL(request.url ?? '', 'http://docker');
    const [, kind, name] = pathname.replace(/^\/v[\d.]+/, '').split('/');
    if (kind === 'networks' && request.method === 'POST')
      networks.push(v.parse(v.looseObject({ Name: v.string() }), await json(request)));
    if (kind === 'services' && request.method === 'POST') {
      const spec = v.parse(ContainerServiceSpec, await json(request));
      services.set(shortName(spec), { spec, login: loginIn(request.headers['x-registry-auth']?.toString()) });
    }
    if (kind === 'info') return { Swarm: { ControlAvailable: true, LocalNodeState: 'active' } };
    if (name !== undefined) return { ID: name, Scope: 'swarm' };
    const wanted = (JSON.parse(searchParams.get('filters') ?? '{}') as { name?: object }).name;
    return Object.keys(wanted ?? {}).map((Name) => ({ ID: Name, Spec: { Name } }));
  };
  const server = createServer((request, response) => {
    const headers = { 'content-type': 'application/json', 'api-version': API_VERSION, ostype: 'linux' };
    answer(request).then(
      (body) => response.writeHead(200, headers).end(JSON.stringify(body)),
      () => response.writeHead(400, headers).end('{"message":"unexpected request"}'),
    );
  });
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-'));
  try {
    const socket = path.join(folder, 'docker.sock');
    await once(server.listen(socket), 'listening');
    const flags = [...files.map((file) => `--compose-file=${file}`), '--resolve-image=never', '--with-registry-auth'];
    const { code, stderr } = await runDockerAt(ws, socket, ['stack', 'deploy', ...flags, stack], { input });
    if (code === 0) return { services, networks };
    const lines = messagesIn(stderr).filter((line) => !CHATTER.test(line));
    throw new BeltError('failed', `Docker rejected the stack: ${lines.slice(-5).join(' ')}`, {
      hint: cmd`belt stack config --help`,
    });
  } finally {
    server.close().closeAllConnections();
    rmSync(folder, { recursive: true, force: true });
  }
}

export async function renderStack(ws: WorkspaceView, stack: string, file: StackFile): Promise<RenderedStack> {
  if (Object.keys(file.services).length === 0) return { services: new Map(), networks: [] };
  // A dry run appends a remark to an image that is not uploaded yet.
  const services = mapValues(file.services, (service) => ({
    ...service,
    image: service.image.split(' ')[0],
    [EXTENSION]: undefined,
  }));
  return renderFiles(ws, stack, ['-'], JSON.stringify({ ...file, services }));
}

/** This computer's login for each image, from wherever the client keeps it. */
export async function registryLogins(
  ws: WorkspaceView,
  images: readonly string[],
): Promise<Map<string, string | undefined>> {
  if (images.length === 0) return new Map();
  const services = Object.fromEntries(images.map((image, at) => [`s${at}`, { image, deploy: {} }]));
  const rendered = await renderFiles(ws, 'belt', ['-'], JSON.stringify({ version: '3.9', services }));
  return new Map(images.map((image, at) => [image, rendered.services.get(`s${at}`)?.login]));
}

/** Without the Docker CLI there is no login, and a node that has the image can still run it. */
export async function optionalLogin(ws: WorkspaceView, image: string): Promise<string | undefined> {
  if (storedDigest(image) !== null) return undefined;
  return (await registryLogins(ws, [image]).catch((error: unknown) => failureIn(error) && null))?.get(image);
}
