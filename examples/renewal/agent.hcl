auto_auth {
  method "approle" {
    config = {
      role_id_file_path                   = "role-id"
      secret_id_file_path                 = "secret-id"
      remove_secret_id_file_after_reading = false
    }
  }
}

# A renewal after two thirds of the lifetime precedes grid's warning, which starts at eleven twelfths.
template_config {
  lease_renewal_threshold = 0.66
}

template {
  destination = "identity/site.pem"
  perms       = "0600"
  # A PEM line must not be indented.
  contents = <<END
{{ $site := env "SITE" -}}
{{ with pkiCert (print "sites/issue/" $site) (print "uri_sans=spiffe://grid.internal/site/" $site) -}}
{{ .Cert }}{{ .CA }}{{ .Key }}
{{- end }}
END
}
