#!/bin/sh
# Creates a root CA, an intermediate for sites, and a login for each site that can get only that site's certificate.
# Writes the intermediate to authorities.pem, and prints the variables that mesh.toml reads.
#
#   VAULT_ADDR=URL VAULT_TOKEN=TOKEN [LIFETIME=24h] set-up-vault.sh SITE...
set -eu

# Each step runs only if Vault lacks its result, so a later run completes an interrupted one, or only adds logins.
methods=$(vault auth list)
mounts=$(vault secrets list)
{
	echo "$methods" | grep -q '^approle/' || vault auth enable approle
	echo "$mounts" | grep -q '^sites/' || vault secrets enable -path=sites -max-lease-ttl=1825d pki
} >/dev/null
intermediate=$(vault read -field=default sites/config/issuers)
if [ -z "$intermediate" ]; then
	echo "$mounts" | grep -q '^root/' || vault secrets enable -path=root -max-lease-ttl=3650d pki >/dev/null
	root=$(vault read -field=default root/config/issuers)
	[ "$root" ] || vault write root/root/generate/internal common_name="Root CA" ttl=3650d >/dev/null
	request=$(vault write -field=csr sites/intermediate/generate/internal common_name="Sites CA")
	vault write -field=certificate root/root/sign-intermediate csr="$request" ttl=1825d >authorities.pem
	vault write sites/intermediate/set-signed certificate=@authorities.pem >/dev/null
fi
[ -s authorities.pem ] || vault read -field=certificate sites/cert/ca >authorities.pem

for site; do
	{
		vault write "sites/roles/$site" allowed_uri_sans="spiffe://grid.internal/site/$site" ttl="${LIFETIME:-24h}" \
			max_ttl="${LIFETIME:-24h}" key_type=ec require_cn=false allow_localhost=false allow_ip_sans=false
		printf 'path "sites/issue/%s" { capabilities = ["update"] }\n' "$site" | vault policy write "site-$site" -
		vault write "auth/approle/role/$site" role_id="$site" token_policies="site-$site"
	} >/dev/null
	secret=$(vault write -force -field=secret_id "auth/approle/role/$site/secret-id")
	echo "export $(echo "$site" | tr 'a-z-' 'A-Z_')_SECRET_ID=$secret"
done
