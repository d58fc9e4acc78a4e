/** `belt domain ls`: checks every route, with its name and its certificate. */
import { showList, LIST } from '../views/list.ts';
import { defineCommand } from '../command.ts';
import { describeDomainProblem } from '../../operations/domains/problems.ts';
import { listDomains } from '../../operations/domains/check-domains.ts';

export const command = defineCommand({
  options: LIST,
  examples: ['belt domain ls', 'belt domain ls --json'],
  async run(ctx, args) {
    const domains = await listDomains(ctx);
    await showList(ctx, args, domains, {
      columns: {
        URL: ({ url }) => url,
        SERVICE: ({ service, port }) => `${service}:${port}`,
        STATUS: ({ status }) => status,
        EXPIRES: ({ expiresAt }) => expiresAt?.slice(0, 10) ?? null,
        CHECK: ({ check }) => check,
      },
    });
    for (const domain of domains)
      if (domain.problem !== null) ctx.tell('domain_problem', describeDomainProblem(domain));
  },
});
