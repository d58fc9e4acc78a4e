/** Docker's API as a deploy token sees it. Each request is parsed, judged and rebuilt; no byte is passed on unread. */
import { createServer, type IncomingMessage, request as httpRequest, type ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import * as v from 'valibot';
import { BeltError, isBeltError } from '../../errors.ts';
import { ApiTask, STACK_LABEL } from '../../planning/docker/objects.ts';
import { loginForUpdate } from '../../planning/images/registry-login.ts';
import { stackOfLabels, allows, type Grant, owns, TOKEN_LABEL, encodeGrant } from '../../planning/tokens/grant.ts';
import {
  type VolumeReports,
  ApiObject,
  type SwarmObject,
  objectDenials,
  describeDenials,
  serviceDenials,
  resolveObject,
} from '../../planning/tokens/policy.ts';
import { matchRoute, type TokenRoute, type ObjectType } from '../../planning/tokens/routes.ts';
import { TokenService } from '../../planning/tokens/schemas.ts';
import { guardName, storeRevision } from '../../planning/tokens/variable-configs.ts';
import { listReleases, listObjects, listServices, readPolicyView } from '../protocol/token-view.ts';
import { askEngine, type EngineApiError } from './call.ts';
import { isRemovedByDeployment } from './protected-objects.ts';
import { PROXY } from '../../planning/domains/label.ts';

export interface GatewayOptions {
  readonly socketPath: string;
  readonly grant: Grant;
  readonly volumes: () => VolumeReports;
  readonly isProtected: () => boolean;
  /** Called with each refusal, for the log. */
  readonly denied: (error: BeltError) => void;
}

/** Docker's largest config is 1 MB before base64. */
const BODY_BYTES_MAX = 2 * 1024 * 1024;
const CALL_MS = 30_000;
/** Secrets are named after a keyed hash of their content, and all who deploy must use the same key. */
const NAMING_KEY = 'belt-secret-naming-key';

const forbidden = (why: string): BeltError =>
  new BeltError('forbidden', `The deploy token does not allow this: ${why}`);

const Labelled = v.object({ Labels: v.nullish(v.record(v.string(), v.string())) });
const StackTask = v.object({
  Spec: v.object({ ContainerSpec: v.object({ Labels: v.object({ [STACK_LABEL]: v.string() }) }) }),
});
const Container = v.object({ Id: v.string(), Config: Labelled });
const kept = v.optional(v.unknown());
const Image = v.object({
  Id: kept,
  Architecture: kept,
  Variant: kept,
  Os: kept,
  RepoDigests: kept,
  Config: v.nullish(v.object({ Volumes: kept })),
});

class Exchange {
  readonly #options: GatewayOptions;
  readonly #request: IncomingMessage;
  readonly #response: ServerResponse;

  constructor(options: GatewayOptions, request: IncomingMessage, response: ServerResponse) {
    [this.#options, this.#request, this.#response] = [options, request, response];
  }

  readonly #get = (path: string): Promise<unknown> =>
    askEngine(this.#options.socketPath, { method: 'GET', path }, AbortSignal.timeout(CALL_MS));

  async answer(): Promise<void> {
    const { method = '', url = '' } = this.#request;
    try {
      const route = matchRoute(method, url);
      if (route === null) throw forbidden(`${method} ${url.slice(0, 200)}`);
      await this.#follow(route);
    } catch (error) {
      const { statusCode = 503, json, message } = error as Partial<EngineApiError>;
      if (isBeltError(error)) this.#options.denied(error);
      if (this.#response.headersSent) this.#response.destroy();
      else this.#send({ message: json?.message ?? message }, isBeltError(error) ? 403 : statusCode);
    }
  }

  async #follow(route: TokenRoute): Promise<void> {
    const { grant } = this.#options;
    const { rule, type, id, url } = route;
    switch (rule) {
      case 'open':
        return this.#forward(url());
      case 'image':
        return this.#send(v.parse(Image, await this.#get(url())));
      case 'list':
        return this.#send((await this.#list(url())).filter((one) => this.#sees(type, v.parse(ApiObject, one))));
      case 'tasks': {
        const [tasks, services] = await Promise.all([this.#list(url()), listObjects(this.#get, 'service')]);
        const isOwn = new Map(services.map((one) => [one.id, owns(grant, one.labels)]));
        // The task of a removed service holds its host ports until it has stopped, so a deployment must see it.
        const hasOwnContainer = (task: unknown): boolean =>
          v.is(StackTask, task) && grant.stacks.includes(task.Spec.ContainerSpec.Labels[STACK_LABEL]);
        return this.#send(tasks.filter((task) => isOwn.get(v.parse(ApiTask, task).ServiceID) ?? hasOwnContainer(task)));
      }
      case 'container': {
        const { Id, Config } = v.parse(Container, await this.#get(`/containers/${id}/json`));
        if (!grant.stacks.includes(Config.Labels?.[STACK_LABEL] ?? ''))
          throw forbidden(`container ${id} belongs to another stack`);
        return this.#forward(url(Id));
      }
      case 'volume': {
        const volume = await this.#get(url());
        if (owns(grant, v.parse(Labelled, volume).Labels) || allows(grant, `volume=${id}`)) return this.#send(volume);
        throw forbidden(`volume ${id} belongs to another stack`);
      }
      case 'create':
        return this.#write(route, undefined);
      default: {
        const found = v.parse(ApiObject, await this.#get(`/${type}s/${id}`));
        if (!(rule === 'inspect' ? this.#sees(type, found) : owns(grant, found.labels)))
          throw forbidden(`${type} ${id} belongs to another stack`);
        if (this.#request.method === 'DELETE') await this.#refuseProtected(type, found);
        return rule === 'update' ? this.#write(route, found) : this.#forward(url(found.id));
      }
    }
  }

  async #refuseProtected(type: ObjectType, object: SwarmObject): Promise<void> {
    if (type === 'config' && object.name === guardName(stackOfLabels(object.labels) ?? ''))
      throw forbidden(`removing config ${object.name}, which belongs to the stack's variables`);
    if (!this.#options.isProtected()) return;
    if (isRemovedByDeployment(type, object, await listReleases(this.#get, stackOfLabels(object.labels)))) return;
    throw forbidden(`removing ${type} ${object.name}, because the cluster is protected`);
  }

  async #list(url: string): Promise<unknown[]> {
    return v.parse(v.array(v.unknown()), await this.#get(url));
  }

  #sees(type: ObjectType, { name, labels }: SwarmObject): boolean {
    const { grant } = this.#options;
    const isShared =
      (type === 'config' && name === NAMING_KEY) || (type === 'network' && (name === 'ingress' || name === PROXY));
    const isVariables = type === 'config' && grant.stacks.some((stack) => storeRevision(stack, name, labels) !== null);
    return isShared || isVariables || owns(grant, labels) || allows(grant, `${type}=${name}`);
  }

  async #write({ type, url }: TokenRoute, current: SwarmObject | undefined): Promise<void> {
    const { grant, volumes } = this.#options;
    const body = await this.#body();
    if (type !== 'service') {
      const denials = objectDenials(grant, type, body, current, { services: await listServices(this.#get) });
      if (denials.length > 0) throw forbidden(describeDenials(denials));
      const { Labels } = v.parse(Labelled, body);
      // An operator's rollback must not run a forged release with more rights than the token has.
      const stamp = Labels?.['belt.release.stack'] === undefined ? {} : { [TOKEN_LABEL]: encodeGrant(grant) };
      return this.#forward(url(current?.id), { ...body, Labels: { ...Labels, ...stamp } });
    }
    const view = await readPolicyView(this.#get, volumes());
    const denials = serviceDenials(grant, body, current, view);
    if (denials.length > 0) throw forbidden(describeDenials(denials));
    const spec = v.parse(TokenService, body);
    for (const attachment of [...(spec.TaskTemplate.Networks ?? []), ...(spec.Networks ?? [])])
      attachment.Target = resolveObject(view.network, attachment.Target ?? '')?.id;
    if (current === undefined) return this.#forward(url(), spec);

    // The choice of the login is only right for the version of the service that it was made for.
    const before = view.services.find(({ ID }) => ID === current.id);
    const version = new URL(url(), 'http://docker').searchParams.get('version');
    if (before === undefined || version !== String(before.Version.Index))
      return this.#send({ message: 'update out of sequence' }, 500);

    const { login, query } = loginForUpdate(before, spec, this.#givenLogin());
    return this.#forward(url(current.id) + query, spec, { login });
  }

  #givenLogin(): string | undefined {
    return this.#request.headers['x-registry-auth']?.toString();
  }

  async #body(): Promise<object> {
    if (!(Number(this.#request.headers['content-length']) <= BODY_BYTES_MAX))
      throw forbidden(`a body of unknown length, or of more than ${BODY_BYTES_MAX} bytes`);
    let text = '';
    for await (const part of this.#request.setEncoding('utf8')) text += part;
    const body = v.safeParse(v.pipe(v.string(), v.parseJson(), v.looseObject({})), text);
    if (!body.success) throw forbidden('a body that is not a JSON object');
    return body.output;
  }

  /** Of the caller's headers, only the registry login reaches Docker. */
  async #forward(path: string, body?: object, { login } = { login: this.#givenLogin() }): Promise<void> {
    const { method } = this.#request;
    const headers = {
      'content-type': 'application/json',
      ...(login === undefined ? {} : { 'x-registry-auth': login }),
    };
    const sent = httpRequest({ socketPath: this.#options.socketPath, method, path, headers, agent: false });
    this.#response.once('close', () => sent.destroy());
    const answer = await new Promise<IncomingMessage>((resolve, reject) =>
      sent
        .on('response', resolve)
        .on('error', reject)
        .end(body && JSON.stringify(body)),
    );
    this.#response.writeHead(answer.statusCode ?? 502, { ...answer.headers, connection: 'close' }).flushHeaders();
    await pipeline(answer, this.#response);
  }

  #send(body: unknown, status = 200): void {
    this.#response
      .writeHead(status, { 'content-type': 'application/json', connection: 'close' })
      .end(JSON.stringify(body));
  }
}

/** Answers one request on an authenticated connection, so that the limit on connections also bounds the work. */
export function serveToken(socket: Duplex, options: GatewayOptions): void {
  const timer = setTimeout(() => socket.destroy(), CALL_MS).unref();
  socket.once('close', () => clearTimeout(timer));
  const server = createServer().once('request', (request: IncomingMessage, response: ServerResponse) => {
    clearTimeout(timer);
    void new Exchange(options, request, response).answer();
  });
  server.maxRequestsPerSocket = 1;
  server.on('dropRequest', () => socket.destroy()).emit('connection', socket);
}
