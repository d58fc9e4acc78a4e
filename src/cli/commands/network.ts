/** `belt network` shows the addresses and firewall rules between machines. `--check` tests them, `apply` sets them. */
import { EXIT } from '../../errors.ts';
import { applyNetwork } from '../../operations/network/apply-network.ts';
import { migrateNetwork } from '../../operations/upgrade/migrate-network.ts';
import { rotateKeys } from '../../operations/upgrade/rotate-keys.ts';
import { inspectNetwork } from '../../operations/network/inspect-network.ts';
import { checkFlows, hasPassed } from '../../operations/network/check-flows.ts';
import { reportUnprotectedServers } from '../../operations/declaration/report-settings.ts';
import { requireCluster } from '../../workspace/require-cluster.ts';
import { planCluster } from '../../workspace/network/network-plan.ts';
import { defineCommand } from '../command.ts';
import { LOCKOUT, readChangeOptions, DATA_FORCE, DRY_RUN, flag, QUORUM_LOSS, ROLLING } from '../options.ts';
import { showPreview, showChanged } from '../views/steps.ts';
import { showCheck } from '../views/network-check.ts';
import { networkDocument, observedDocument } from '../../planning/network/document.ts';
import { showNetwork } from '../views/network.ts';
import { propose, stepOn } from '../../workspace/propose.ts';
import { describeRuleChanges } from '../views/rule-changes.ts';
import { compareFirewalls, confirmFirewallChanges } from '../../workspace/sync-firewalls.ts';
import { repairHostRules } from '../../operations/hosts/host-rules.ts';
import { isMigration, secureNetwork } from '../../operations/upgrade/secure-network.ts';
import { compressNames } from '../../range/compress.ts';

export const command = defineCommand({
  options: { check: flag('Test every required connection from the machines') },
  examples: ['belt network', 'belt network --check'],
  async run(ctx, { check }) {
    const cluster = requireCluster(ctx);
    if (check) {
      const report = await checkFlows(ctx);
      showCheck(ctx.ui, report);
      return hasPassed(report) ? EXIT.done : EXIT.partly;
    }
    const { plan, firewalls, observed } = await inspectNetwork(ctx);
    for (const warning of observed?.warnings ?? []) ctx.ui.warn(warning);
    return ctx.ui.report(observed ? observedDocument(plan, observed) : networkDocument(plan), (ui) => {
      if (plan.addresses.length === 0) return ui.line(`Cluster ${cluster.name} has no machines`);
      showNetwork(ui, plan, (driver) => firewalls.has(driver), observed);
    });
  },
});

/** Updates firewall rules and endpoints to match the clouds' current machine lists. */
export const apply = defineCommand({
  options: { ...DRY_RUN, ...LOCKOUT },
  examples: ['belt network apply'],
  async run(ctx) {
    requireCluster(ctx);
    const { state } = ctx.cluster();
    const steps = stepOn('open', [ctx.clusterName], "update the firewall rules and the nodes' addresses");
    if (ctx.choice.dryRun) return showPreview(ctx, { steps, network: await planCluster(ctx, state) });
    await confirmFirewallChanges(ctx, (await compareFirewalls(ctx)).changes);
    await propose(ctx, steps);
    const { rules, moved, untold } = await applyNetwork(ctx);
    const servers = await repairHostRules(ctx);
    await reportUnprotectedServers(ctx);
    const changes = describeRuleChanges(rules);
    if (servers.length > 0)
      changes.push(`${compressNames(servers)}: updated the nodes that may reach Docker's swarm ports`);
    ctx.ui.report({ rules, moved, untold, servers }, (ui) => {
      changes.forEach(ui.line);
      if (moved.length > 0) ui.text(`Updated the addresses of ${moved.join(', ')}`);
      if (changes.length + moved.length + untold.length === 0) ui.line('Firewall rules and addresses are up to date');
    });
    return untold.length === 0 ? EXIT.done : EXIT.partly;
  },
});

/** Repairs a swarm on existing servers that is exposed to the internet. */
export const secure = defineCommand({
  options: DRY_RUN,
  examples: ['belt network secure --dry-run', 'belt network secure'],
  async run(ctx) {
    const steps = await secureNetwork(ctx);
    ctx.ui.report({ steps, done: true }, (ui) => {
      if (steps.length === 0) ui.line('Nothing to do');
      for (const step of steps)
        ui.line(
          `${compressNames(step.on)}: ${isMigration(step) ? 'moved to the mesh' : "closed Docker's ports to other hosts"}`,
        );
    });
  },
});

/** Migrates a running swarm to or from the mesh. */
export const migrate = defineCommand({
  positionals: { to: 'one' },
  options: { ...ROLLING, ...QUORUM_LOSS, ...DATA_FORCE },
  examples: ['belt network migrate mesh --dry-run', 'belt network migrate private'],
  async run(ctx, args) {
    const options = { ...readChangeOptions(args), allowQuorumLoss: args['allow-quorum-loss'] === true };
    showChanged(ctx, await migrateNetwork(ctx, args, options));
  },
});

export const rotate = defineCommand({
  positionals: { ranges: 'any' },
  options: DRY_RUN,
  examples: ['belt network rotate', "belt network rotate 'node[1:9]'"],
  run: async (ctx, { ranges }) =>
    showChanged(ctx, await rotateKeys(ctx, ranges.length === 0 ? null : ctx.names(ranges), {})),
});
