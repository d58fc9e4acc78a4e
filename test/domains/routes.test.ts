import * as fc from 'fast-check';
import * as v from 'valibot';
import { describe, expect, test } from 'vitest';

import { newClashes } from '../../src/planning/domains/claims.ts';
import { formatDomains, parseDomains } from '../../src/planning/domains/label.ts';
import { routeTable } from '../../src/planning/domains/routes.ts';
import { withKeptMounts } from '../../src/planning/stacks/anonymous.ts';
import { ComposeProject } from '../../src/planning/stacks/compose.ts';
import { convertProject } from '../../src/planning/stacks/convert.ts';
import { routingGap, withRouting } from '../../src/planning/stacks/routed.ts';
import { describeDenials, PolicyService, serviceDenials } from '../../src/planning/tokens/policy.ts';

const spec = (name, labels, task = {}) => ({
  Name: name,
  Labels: { 'com.docker.stack.namespace': name.split('_')[0], ...labels },
  Mode: { Replicated: { Replicas: 1 } },
  TaskTemplate: { ContainerSpec: { Image: 'web' }, ...task },
});
const live = (Spec, more = {}) =>
  v.parse(PolicyService, { ID: Spec.Name, Spec, ServiceStatus: { RunningTasks: 1 }, ...more });
const routed = (name, domain, task) => spec(name, { 'belt.domain': domain }, task);
const rule = (router, text) => ({ [`traefik.http.routers.${router}.rule`]: text });

describe('the label', () => {
  test.each([
    ['shop.example.com', 'shop.example.com:80'],
    ['HTTPS://Shop.Example.COM.:8080/', 'shop.example.com:8080'],
    ['a.com, www.a.com:3000', 'a.com:3000, www.a.com:3000'],
    ['a.com/api/:81\n a.com:82/Admin', 'a.com:81/api, a.com:82/Admin'],
    ['BÜCHER.example пример.рф', 'xn--bcher-kva.example:80, xn--e1afmkfd.xn--p1ai:80'],
  ])('reads %j', (label, normal) => {
    const { domains, problems } = parseDomains(label);
    expect([formatDomains(domains), problems]).toEqual([normal, []]);
  });

  test.each([
    ...[
      '',
      'web',
      '10.0.0.1',
      'a..com',
      '-a.com',
      'a_b.com',
      '*.a.com',
      'http://a.com',
      'me@a.com',
      `${'a'.repeat(64)}.com`,
    ],
    ...['a.com:0', 'a.com:65536', 'a.com:http', 'a.com:', 'a.com:80:81', 'a.com:1 b.com:2 c.com'],
    ...['a.com`)||Host(`b.com', 'a.com/x`)', 'a.com/{{env}}', 'a.com/../x', 'a.com/x?y', 'a.com//x'],
  ])('refuses %j', (label) => expect(parseDomains(label).problems).toHaveLength(1));

  test('admits no character of a rule or a template, and reads its own output', async () => {
    const parts = fc.constantFrom(
      'a.com',
      'ü',
      ':80',
      '/x',
      '`',
      '｀',
      '%60',
      '{{',
      '"',
      '|',
      ')',
      '\\',
      '.',
      ',',
      '$',
    );
    const property = fc.property(fc.array(parts, { maxLength: 5 }), (words) => {
      const text = formatDomains(parseDomains(`a.com${words.join('')}`).domains);
      expect(text).toMatch(/^[\w.:/, -]*$/);
      expect(formatDomains(parseDomains(text).domains)).toBe(text);
    });
    await fc.assert(property, { seed: 1, numRuns: 2_000 });
  });

  const convert = (services) =>
    convertProject(v.parse(ComposeProject, { name: 'shop', services }), { isLocal: () => false, mtu: null });
  const labels = { 'belt.domain': 'A.com' };

  test('moves to the service, with the only exposed port', () => {
    const { web } = convert({ web: { labels, expose: ['3000'] } }).file.services;
    expect([web.labels, web.deploy.labels]).toEqual([{}, { 'belt.domain': 'a.com:3000' }]);
  });

  test('redirects and the probe move with it, and reach their routes', () => {
    const given = {
      'belt.domain': 'a.com:3000, b.com:81/api',
      'belt.domain.redirect': 'WWW.a.com, old.com = c.com',
      'belt.domain.probe': '/up',
    };
    const { web } = convert({ web: { labels: given } }).file.services;
    expect(web.labels).toEqual({});

    const task = { ContainerSpec: { Image: 'web', Healthcheck: { Test: ['CMD', 'true'] } } };
    const { routes } = routeTable([live(spec('shop_web', web.deploy.labels, task))], []);
    expect(routes.map(({ host, redirect, probePath, isChecked }) => [host, redirect, probePath, isChecked])).toEqual([
      ['a.com', undefined, '/up', true],
      ['b.com', undefined, undefined, true],
      ['old.com', 'c.com', undefined, undefined],
      ['www.a.com', 'a.com', undefined, undefined],
    ]);
  });

  test.each([[{ labels, expose: ['3000', '9090'] }, 'belt.domain: a.com:3000']])('warns of %j', (web, warning) =>
    expect(convert({ web })).toMatchObject({ refusals: [], warnings: [expect.stringContaining(warning)] }),
  );

  test.each([
    [{ web: { labels: { 'belt.domain': 'a.com:8080/tcp' } } }, /only the path \/tcp/],
    [{ web: { labels: { 'belt.domain.redirect': 'www.a.com' } } }, /requires belt.domain/],
    [{ web: { labels: { ...labels, 'belt.domain.redirect': 'a.com' } } }, /redirects too/],
    [{ web: { labels: { ...labels, 'belt.domain.redirect': 'b.com=a.com/{{x}}' } } }, /is not a name/],
    [{ web: { labels: { ...labels, 'belt.domain.redirect': 'b.com, b.com=c.com' } } }, /two targets/],
    [{ web: { labels }, api: { labels: { 'belt.domain': 'b.com', 'belt.domain.redirect': 'a.com' } } }, /both/],
    [{ web: { labels: { ...labels, 'belt.domain.probe': 'up' } } }, /such as \/up/],
    [{ web: { labels: { 'belt.domain': 'a.com/api', 'belt.domain.probe': '/apiary' } } }, /no route/],
    [{ web: { labels: { 'belt.domain': 'a.com:x' } } }, /web has an invalid belt\.domain.*a\.com:x/],
    [{ web: { labels, hostname: 'db' } }, /hostname/],
    [{ web: { labels, network_mode: 'host' } }, /network_mode/],
    [{ web: { labels, deploy: { mode: 'replicated-job' } } }, /job/],
    [{ web: { labels }, api: { labels } }, /both web:80 and api:80/],
  ])('refuses %j', (services, reason) => expect(convert(services).refusals).toEqual([expect.stringMatching(reason)]));
});

describe('updates', () => {
  const web = routed('shop_web', 'a.com:80');

  test('a service without data starts its new task first, and has no alias', () => {
    const wanted = withRouting(web);
    expect(wanted.TaskTemplate.Networks).toEqual([{ Target: 'belt-proxy' }]);
    expect(wanted.UpdateConfig).toEqual({ Parallelism: 1, Order: 'start-first' });
    expect(routingGap(web, wanted, { restarts: true })).toBeNull();
    expect(withKeptMounts(wanted, ['/data']).UpdateConfig.Order).toBe('stop-first');
  });

  test.each([
    ['shared', 'start-first'],
    ['disposable', undefined],
  ])('a service with %s data gets the order %s', (value, order) => {
    const ContainerSpec = { Labels: { 'belt.data': value }, Mounts: [{ Type: 'volume', Source: 'data' }] };
    expect(withRouting(routed('shop_web', 'a.com', { ContainerSpec })).UpdateConfig?.Order).toBe(order);
  });

  test.each([
    [
      routed('shop_web', 'a.com', { ContainerSpec: { Mounts: [{ Type: 'volume', Source: 'data' }] } }),
      'writable volume',
    ],
    [routed('shop_web', 'a.com', { Placement: { MaxReplicas: 1 } }), 'replicas per node'],
    [{ ...web, EndpointSpec: { Ports: [{ PublishMode: 'host' }] } }, 'host port'],
    [{ ...web, UpdateConfig: { Order: 'stop-first', Parallelism: 1 } }, 'stop-first'],
    [routed('shop_web', 'a.com:81'), 'port changes'],
  ])('the plan states the gap %#', (wanted, why) =>
    expect(routingGap(web, withRouting(wanted), { restarts: true })).toContain(why),
  );
});

describe('owners', () => {
  const production = [
    routed('shop_web', 'a.com'),
    spec('blog_web', { ...rule('blog', 'Host(`B.com`)'), 'traefik.http.services.blog.loadbalancer.server.port': '80' }),
  ];

  test.each([
    [{ 'belt.domain': 'a.com/api' }, ['domain a.com']],
    [{ 'belt.domain': 'b.com' }, ['domain b.com']],
    [rule('new', 'Host("a.com") && PathPrefix(`/x`)'), ['domain a.com']],
    [rule('new', 'Host(`c.com`) || Host(`b.com`)'), ['domain b.com']],
    [rule('blog', 'Host(`c.com`)'), ['Traefik router blog']],
    [{ 'traefik.http.services.blog.loadbalancer.server.port': '80' }, ['Traefik service blog']],
    [rule('new', 'Host(`b.com`) && PathPrefix(`/x`)'), []],
    [{ ...rule('blog', 'Host(`b.com`)'), 'traefik.enable': 'false' }, []],
  ])('%j clashes in %j, unless it is deployed already', (labels, names) => {
    const copy = spec('staging_web', labels);
    expect(newClashes([copy], production).map(({ what }) => what)).toEqual(names);
    expect(newClashes([copy], [...production, copy])).toEqual([]);
  });

  test('a label that was set without belt does not take a route', () => {
    const services = [live(routed('other_web', 'a.com')), live(production[0], { Version: { Index: 9 } })];
    expect(routeTable(services, [{ host: 'a.com', stack: 'shop' }])).toMatchObject({
      routes: [{ service: 'shop_web' }],
      ignored: [{ service: 'other_web' }],
    });
  });

  test.each([
    [0, 'shop_web'],
    [1, 'shop_new'],
  ])('a renamed service with %i tasks leaves the route to %s', (RunningTasks, service) => {
    const renamed = live(routed('shop_new', 'a.com'), { Version: { Index: 9 }, ServiceStatus: { RunningTasks } });
    expect(routeTable([renamed, live(production[0])], []).routes).toMatchObject([{ service }]);
  });

  const view = {
    services: production.map((one) => live(one)),
    network: [{ id: 'n', name: 'belt-proxy' }],
    secret: [],
    config: [],
    volumes: new Map(),
  };
  const denied = (body) =>
    describeDenials(
      serviceDenials({ stacks: ['shop'], allow: ['domain=*.a.com', 'domain=b.com'] }, body, undefined, view),
    );
  const Networks = [{ Target: 'belt-proxy' }];

  test.each([
    routed('shop_api', 'a.com/api, pr1.a.com', { Networks }),
    spec('shop_api', rule('api', '(Host(`a.com`) || Host(`www.a.com`)) && (Path(`/a`) || !Path(`/b`))')),
    spec('shop_api', {
      'traefik.http.routers.api.service': 'api',
      'traefik.http.services.api.loadbalancer.server.port': '80',
    }),
  ])('a token may deploy %#', (body) => expect(denied(body)).toBe(''));

  test.each([
    [routed('shop_api', 'nota.com'), '--allow domain=nota.com'],
    [routed('shop_api', 'b.com'), 'another stack'],
    [routed('shop_api', 'a.com', { Networks: [{ Target: 'n', Aliases: ['blog_web'] }] }), 'alias'],
    [routed('shop_api', 'a.com', { Networks, ContainerSpec: { Image: 'web', Hostname: 'db' } }), 'hostname'],
    [spec('shop_api', {}, { Networks }), 'without the label'],
    [spec('shop_api', rule('api', 'Host(`c.com`)')), '--allow domain=c.com'],
    ...[
      'PathPrefix(`/`)',
      'HostRegexp(`.*`)',
      '!Host(`a.com`)',
      '!(Host(`a.com`))',
      'Host(`a.com`) || Path(`/`)',
      '(Host(`a.com`) || Path(`/`)) && Path(`/`)',
      'Host(`b.com`, `(`)',
    ].map((text) => [spec('shop_api', rule('api', text)), 'not limited']),
    [spec('shop_api', { 'traefik.http.routers.api.service': 'blog' }), 'outside the stack'],
    [spec('shop_api', { 'traefik.http.routers.api.service': 'api@internal' }), 'outside the stack'],
    [
      spec('shop_api', { 'traefik.HTTP.services.api.loadbalancer.server.URL': 'http://swarm-api' }),
      'outside the stack',
    ],
    [spec('shop_api', { 'traefik.http.middlewares.m.forwardauth.address': 'http://swarm-api' }), 'outside the stack'],
  ])('a token may not deploy %#', (body, why) => expect(denied(body)).toContain(why));
});
