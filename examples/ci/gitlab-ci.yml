# Copy to .gitlab-ci.yml. docs/tasks/ci.md lists the CI/CD variables to define; give them the type "Variable", not "File".
default:
  # The runner must reach the store and the machines.
  # The image needs a glibc as new as that of the machine which built grid.
  image: buildpack-deps:trixie-scm
  # grid exchanges this token for S3 credentials.
  id_tokens:
    OIDC_TOKEN:
      aud: sts.amazonaws.com
  before_script:
    - curl -fsSL -o /usr/local/bin/grid "$GRID_URL"
    - echo "$GRID_SHA256  /usr/local/bin/grid" | sha256sum -c
    - chmod +x /usr/local/bin/grid
    - export AWS_WEB_IDENTITY_TOKEN_FILE="$(mktemp)"
    - printf %s "$OIDC_TOKEN" >"$AWS_WEB_IDENTITY_TOKEN_FILE"

variables:
  # grid needs the history to tell whether this commit includes the last push.
  GIT_DEPTH: 0
  GIT_SUBMODULE_STRATEGY: recursive
  # The runner fetches Git LFS files, unless this is 1.
  GIT_LFS_SKIP_SMUDGE: "0"

plan:
  stage: test
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
  script:
    - grid check
    - grid plan

push:
  stage: deploy
  rules:
    - if: $CI_PIPELINE_SOURCE == "push" && $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
    # A weekly push renews the certificates of sites. It also deploys everything that is pending on the default branch.
    # Besides this rule, it needs a pipeline schedule with an interval like "17 9 * * 2".
    # - if: $CI_PIPELINE_SOURCE == "schedule" && $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH && $GRID_TASK != "backup"
  # Protect the SSH key and the role with write access, and scope them to this environment.
  environment: production
  resource_group: production
  script:
    - grid check
    - umask 077
    - mkdir -p ~/.ssh
    - printenv SSH_PRIVATE_KEY >~/.ssh/id_ed25519
    - printenv SSH_KNOWN_HOSTS >>~/.ssh/known_hosts
    - grid push --behind --wait=10m
    - grid status --exit-code

backup:
  stage: deploy
  rules:
    # Needs a pipeline schedule with an interval like "43 2 * * *", and with the variable GRID_TASK set to "backup".
    - if: $CI_PIPELINE_SOURCE == "schedule" && $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH && $GRID_TASK == "backup"
  environment:
    # Not `production`, whose approvals would hold the job. Scope the SSH key and the role to this environment too.
    name: backup
    # Gets the environment's variables, and does not count as a deployment.
    action: access
  resource_group: backup
  script:
    - umask 077
    - mkdir -p ~/.ssh
    - printenv SSH_PRIVATE_KEY >~/.ssh/id_ed25519
    - printenv SSH_KNOWN_HOSTS >>~/.ssh/known_hosts
    - grid backup --all "$BACKUP_URL" --verify --keep 14
