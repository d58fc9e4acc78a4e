/** `belt inventory` prints the cluster as an Ansible inventory. */
import { ansibleInventory, inventoryScript } from '../../operations/remote/ansible-inventory.ts';
import { defineCommand } from '../command.ts';
import { flag } from '../options.ts';

export const command = defineCommand({
  options: {
    list: flag('Accepted for Ansible; has no effect'),
    script: flag('Print an executable inventory script to keep with your playbooks'),
  },
  examples: ['belt inventory --script > hosts && chmod +x hosts', 'ansible-playbook -i hosts site.yml --limit workers'],
  async run(ctx, { script }) {
    ctx.ui.raw('stdout', script ? inventoryScript(ctx) : `${JSON.stringify(await ansibleInventory(ctx), null, 2)}\n`);
  },
});
