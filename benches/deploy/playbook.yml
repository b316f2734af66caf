# The Ansible peer of benches/deploy.py. It uses the scripts of the other peer, which take fewer tasks than modules would.
- hosts: all
  serial: [1, "{{ half }}"] # "50%" would round down, and grid rounds up
  gather_facts: false
  vars:
    release: /srv/ansible/releases/{{ stamp }}
  tasks:
    - delegate_to: localhost
      command: rsync -az --link-dest=/srv/ansible/current/ {{ source }}/ {{ inventory_hostname }}:{{ release }}/
    - command:
        cmd: bash -s prepare {{ release }}
        stdin: "{{ lookup('file', 'machine.sh') }}"
    - delegate_to: edge
      when: groups.all | length > 1
      command:
        cmd: bash -s ansible {{ inventory_hostname }} drain
        stdin: "{{ lookup('file', 'balancer.sh') }}"
    - command:
        cmd: bash -s activate {{ release }} {{ listen }}
        stdin: "{{ lookup('file', 'machine.sh') }}"
    - delegate_to: edge
      when: groups.all | length > 1
      command:
        cmd: bash -s ansible {{ inventory_hostname }} ready
        stdin: "{{ lookup('file', 'balancer.sh') }}"
