# Makes a swarm of three hosts and runs a service. A second run must change nothing.
# `nodes` has the socket and the address of each host.
- hosts: localhost
  gather_facts: false
  module_defaults:
    group/community.docker.docker:
      docker_host: "{{ nodes[0].socket }}"
  tasks:
    - name: Create the swarm
      community.docker.docker_swarm:
        advertise_addr: "{{ nodes[0].address }}"
        task_history_retention_limit: 3
        dispatcher_heartbeat_period: 5000000000
      register: swarm

    - name: Change one setting
      tags: [never, settings]
      community.docker.docker_swarm: { snapshot_interval: 5000 }

    - name: Join the workers
      community.docker.docker_swarm:
        docker_host: "{{ item.socket }}"
        state: join
        advertise_addr: "{{ item.address }}"
        remote_addrs: ["{{ nodes[0].address }}:2377"]
        join_token: "{{ swarm.swarm_facts.JoinTokens.Worker }}"
      loop: "{{ nodes[1:] }}"

    - name: Label a node
      community.docker.docker_node: { hostname: h2, labels: { zone: east } }

    - name: Create a network
      community.docker.docker_network: { name: shop, driver: overlay, ipam_config: [{ subnet: 10.77.0.0/24 }] }

    - name: Create a secret
      community.docker.docker_secret: { name: password, data: sesame }

    - name: Create a config
      community.docker.docker_config: { name: motd, data: welcome }

    - name: Run a service
      tags: service
      community.docker.docker_swarm_service:
        name: shop
        image: "{{ image | default('web:1') }}"
        replicas: 3
        hostname: "{{ '{{.Node.Hostname}}' }}"
        env: { MODE: test }
        labels: { team: sales }
        networks: [{ name: shop, aliases: [store] }]
        publish: [{ published_port: 8080, target_port: 80 }]
        secrets: [{ secret_name: password, mode: 0400 }]
        configs: [{ config_name: motd, filename: /etc/motd }]
        mounts: [{ type: tmpfs, target: /cache, source: "", tmpfs_size: 1M }]
        reservations: { cpus: 0.01, memory: 8M }
        placement: { constraints: [node.platform.os == linux] }
        restart_config: { condition: on-failure, delay: 1s }
        update_config: { parallelism: 3, max_failure_ratio: 0.1, monitor: 1s }
        stop_grace_period: 1s

    - tags: [never, facts]
      block:
        - community.docker.docker_swarm_info: { nodes: true, services: true, tasks: true }
          register: all
        - community.docker.docker_node_info: { name: h2 }
          register: h2
        - community.docker.docker_swarm_service_info: { name: shop }
          register: shop
        - ansible.builtin.assert:
            that:
              - all.nodes | map(attribute='Hostname') | sort == ['h1', 'h2', 'h3']
              - all.services | map(attribute='Replicas') | list == [3]
              - all.tasks | length >= 3
              - h2.nodes[0].Spec.Labels.zone == 'east'
              - shop.service.Spec.Labels.team == 'sales'

    - tags: [never, remove]
      block:
        - community.docker.docker_swarm_service: { name: shop, state: absent }
        - community.docker.docker_secret: { name: password, state: absent }
        - community.docker.docker_swarm: { docker_host: "{{ nodes[2].socket }}", state: absent }
