# Copy to .github/workflows/backup.yml. docs/tasks/ci.md lists the secrets and variables to define.
name: Backup

on:
  schedule:
    - cron: "43 2 * * *"
  workflow_dispatch:

permissions:
  contents: read
  # For the OIDC token that is exchanged for S3 credentials.
  id-token: write

# Fill these in, as in deploy.yml.
env:
  GRID_URL: https://example.com/grid
  GRID_SHA256: CHECKSUM

jobs:
  backup:
    # The runner must reach the store, the bucket and the machines.
    runs-on: ubuntu-latest
    # The credentials last an hour. For a longer backup, also raise `role-duration-seconds` below.
    timeout-minutes: 60
    # Not `production`, whose reviewers would have to approve each night. Restrict it to the main branch.
    environment: backup
    # A group that is shared with the deploys would cancel one that is waiting.
    concurrency: grid-backup
    steps:
      - uses: actions/checkout@v5

      - name: Install grid
        run: |
          curl -fsSL --create-dirs -o "$RUNNER_TEMP/bin/grid" "$GRID_URL"
          echo "$GRID_SHA256  $RUNNER_TEMP/bin/grid" | sha256sum -c
          chmod +x "$RUNNER_TEMP/bin/grid"
          echo "$RUNNER_TEMP/bin" >>"$GITHUB_PATH"

      - uses: aws-actions/configure-aws-credentials@v5
        with:
          role-to-assume: ${{ vars.AWS_ROLE_ARN }}
          aws-region: ${{ vars.AWS_REGION }}
          role-duration-seconds: 3600

      - name: Back up
        env:
          BACKUP_URL: ${{ vars.BACKUP_URL }}
          GRID_IDENTITY: ${{ secrets.GRID_IDENTITY }}
          SSH_PRIVATE_KEY: ${{ secrets.SSH_PRIVATE_KEY }}
          SSH_KNOWN_HOSTS: ${{ vars.SSH_KNOWN_HOSTS }}
        run: |
          umask 077
          mkdir -p ~/.ssh
          printenv SSH_PRIVATE_KEY >~/.ssh/id_ed25519
          printenv SSH_KNOWN_HOSTS >>~/.ssh/known_hosts
          grid backup --all "$BACKUP_URL" --verify --keep 14
