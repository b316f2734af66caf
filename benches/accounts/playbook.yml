# The Ansible peer of benches/accounts.py. `consumers` has the machine of each consumer that changes.
- hosts: "{{ kind }}"
  gather_facts: false
  tasks:
    - set_fact:
        passwords: "{{ passwords | default({}) | combine({item: lookup('password', '/dev/null', chars=['hexdigits'], length=32)}) }}"
      loop: "{{ consumers | list }}"

- hosts: rabbitmq
  gather_facts: false
  # Without the management API, the modules start several Erlang VMs for each account.
  module_defaults:
    community.rabbitmq.rabbitmq_vhost: &api { login_host: 127.0.0.1, login_port: "15672", login_user: guest, login_password: guest }
    community.rabbitmq.rabbitmq_user: *api
  tasks:
    - community.rabbitmq.rabbitmq_vhost:
        name: "{{ item }}"
      loop: "{{ consumers | list if generation == 1 else [] }}"
    - community.rabbitmq.rabbitmq_user:
        user: "{{ item }}_{{ generation }}"
        password: "{{ passwords[item] }}"
        vhost: "{{ item }}"
        configure_priv: .*
        read_priv: .*
        write_priv: .*
      loop: "{{ consumers | list }}"

- hosts: postgresql
  gather_facts: false
  become: true
  become_user: postgres
  vars:
    new_consumers: "{{ consumers | list if generation == 1 else [] }}"
  tasks:
    - community.postgresql.postgresql_user:
        name: "{{ item }}"
        role_attr_flags: NOLOGIN
      loop: "{{ new_consumers }}"
    - community.postgresql.postgresql_db:
        name: "{{ item }}"
        owner: "{{ item }}"
      loop: "{{ new_consumers }}"
    - community.postgresql.postgresql_privs:
        login_db: postgres
        type: database
        objs: "{{ new_consumers | join(',') }}"
        roles: PUBLIC
        privs: ALL
        state: absent
      when: generation == 1
    - community.postgresql.postgresql_user:
        name: "{{ item }}_{{ generation }}"
        password: "{{ passwords[item] }}"
        configuration: { role: "{{ item }}" }
      loop: "{{ consumers | list }}"
    - community.postgresql.postgresql_membership:
        group: "{{ item }}"
        target_role: "{{ item }}_{{ generation }}"
      loop: "{{ consumers | list }}"

- hosts: host*
  gather_facts: false
  strategy: free
  vars:
    own: "{{ consumers | dict2items | selectattr('value', '==', inventory_hostname) | map(attribute='key') }}"
    scheme: "{{ 'amqp' if kind == 'rabbitmq' else kind }}"
    url: "{{ scheme }}://{{ item }}_{{ generation }}:{{ hostvars[kind].passwords[item] }}@{{ address }}/{{ item }}"
  tasks:
    - command:
        cmd: bash -s
        stdin: "{{ lookup('file', 'consumer.sh') }}; test_login {{ url }}"
      loop: "{{ own }}"
    - copy:
        dest: /etc/peer.{{ item }}.env
        content: "{{ 'AMQP_URL' if kind == 'rabbitmq' else 'DATABASE_URL' }}={{ url }}\n"
        mode: "600"
      loop: "{{ own }}"
    - copy:
        dest: /etc/systemd/system/peer.{{ item }}.service
        src: consumer.service
      loop: "{{ own if generation == 1 else [] }}"
    - systemd_service:
        name: peer.{{ item }}.service
        enabled: true
        state: restarted
      loop: "{{ own }}"
    - command:
        cmd: bash -s
        stdin: "{{ lookup('file', 'consumer.sh') }}; watch_consumers {{ own | join(' ') }}"

- hosts: "{{ kind if generation > 1 else '!all' }}"
  gather_facts: false
  module_defaults:
    community.rabbitmq.rabbitmq_user: *api
  vars:
    former: "{{ consumers | product([generation - 1]) | map('join', '_') }}"
  tasks:
    - community.rabbitmq.rabbitmq_user:
        user: "{{ item }}"
        state: absent
      loop: "{{ former if kind == 'rabbitmq' else [] }}"
    - when: kind == 'postgresql'
      become: true
      become_user: postgres
      block:
        - community.postgresql.postgresql_query:
            login_db: postgres
            query: SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = ANY (string_to_array(%s, ','))
            positional_args: ["{{ former | join(',') }}"]
        - community.postgresql.postgresql_user:
            name: "{{ item }}"
            state: absent
          loop: "{{ former }}"
