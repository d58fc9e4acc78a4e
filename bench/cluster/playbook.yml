# What an operator would write by hand. Every task is `raw`, so the hosts need no Python and no facts are gathered.
- hosts: all
  gather_facts: false
  tasks:
    - name: Install Docker
      tags: install
      ansible.builtin.raw: >-
        apt-get update -q && DEBIAN_FRONTEND=noninteractive
        apt-get install -qy --no-install-recommends docker.io docker-cli

- hosts: mg0
  gather_facts: false
  tasks:
    - name: Initialize the swarm
      tags: init
      ansible.builtin.raw: docker swarm init --advertise-addr {{ private_address }}
    - name: Read the join tokens
      ansible.builtin.raw: docker swarm join-token -q manager && docker swarm join-token -q worker
      register: tokens

- hosts: all:!mg0
  gather_facts: false
  vars:
    token: "{{ hostvars.mg0.tokens.stdout_lines[0 if 'managers' in group_names else 1] }}"
  tasks:
    - name: Join the swarm
      ansible.builtin.raw: >-
        docker swarm join --advertise-addr {{ private_address }} --token {{ token }}
        {{ hostvars.mg0.private_address }}:2377
