# Copy to .github/workflows/deploy.yml. docs/tasks/ci.md lists the secrets and variables to define.
name: Deploy

on:
  pull_request:
  push:
    branches: [main]
  # A weekly push renews the certificates of sites. It also deploys everything that is pending on the default branch.
  # schedule:
  #   - cron: "17 9 * * 2"

permissions:
  contents: read
  # For the OIDC token that is exchanged for S3 credentials.
  id-token: write

# Fill these in. Pull requests from forks get no variables, and must install grid too.
env:
  GRID_URL: https://example.com/grid
  GRID_SHA256: CHECKSUM

jobs:
  grid:
    # The runner must reach the store and the machines.
    runs-on: ubuntu-latest
    timeout-minutes: 45
    # Lets you restrict the SSH key and the role with write access to the main branch.
    environment: ${{ github.event_name != 'pull_request' && 'production' || 'plan' }}
    concurrency:
      group: grid-${{ github.ref }}
      cancel-in-progress: ${{ github.event_name == 'pull_request' }}
    steps:
      - uses: actions/checkout@v5
        with:
          # grid needs the history to tell whether this commit includes the last push.
          fetch-depth: 0
          submodules: recursive
          lfs: true

      - name: Install grid
        run: |
          curl -fsSL --create-dirs -o "$RUNNER_TEMP/bin/grid" "$GRID_URL"
          echo "$GRID_SHA256  $RUNNER_TEMP/bin/grid" | sha256sum -c
          chmod +x "$RUNNER_TEMP/bin/grid"
          echo "$RUNNER_TEMP/bin" >>"$GITHUB_PATH"

      - run: grid check

      - uses: aws-actions/configure-aws-credentials@v5
        # Pull requests from forks and from Dependabot get no secrets.
        if: github.event_name != 'pull_request' || (github.event.pull_request.head.repo.full_name == github.repository && github.actor != 'dependabot[bot]')
        with:
          role-to-assume: ${{ vars.AWS_ROLE_ARN }}
          aws-region: ${{ vars.AWS_REGION }}

      - name: Plan
        if: github.event.pull_request.head.repo.full_name == github.repository && github.actor != 'dependabot[bot]'
        env:
          GRID_IDENTITY: ${{ secrets.GRID_IDENTITY }}
        run: grid plan

      - name: Push
        if: github.event_name != 'pull_request'
        env:
          GRID_IDENTITY: ${{ secrets.GRID_IDENTITY }}
          SSH_PRIVATE_KEY: ${{ secrets.SSH_PRIVATE_KEY }}
          SSH_KNOWN_HOSTS: ${{ vars.SSH_KNOWN_HOSTS }}
        run: |
          umask 077
          mkdir -p ~/.ssh
          printenv SSH_PRIVATE_KEY >~/.ssh/id_ed25519
          printenv SSH_KNOWN_HOSTS >>~/.ssh/known_hosts
          grid push --behind --wait=10m
          grid status --exit-code
