//! The custom resource definitions printed by `grid signals crd`, with structural OpenAPI v3 schemas.
//!
//! Every field that grid renders is described and validated. All objects preserve unknown fields, because
//! pruning would lose data written by other operators or in a newer evidence format.

mod network_definition;
mod provider_definition;
mod site_definition;
mod status;

use serde_json::{Value, json};

use super::schema::preserve_unknown;
use super::{MANAGED_BY, network, provider, site};
use crate::types::{ApiGeneration, ResourceLayout};

/// The definitions of `GridNetwork`, `GridSite` and `InferenceProvider`.
pub fn all_definitions(generation: &ApiGeneration, layout: ResourceLayout) -> [Value; 3] {
    [
        definition(
            generation,
            network::KIND,
            "gnw",
            network_definition::schema(generation, layout),
            network_definition::columns(),
        ),
        definition(
            generation,
            site::KIND,
            "gs",
            site_definition::schema(generation),
            site_definition::columns(),
        ),
        definition(
            generation,
            provider::KIND,
            "infp",
            provider_definition::schema(generation),
            provider_definition::columns(),
        ),
    ]
}

fn definition(
    generation: &ApiGeneration,
    kind: &str,
    short_name: &str,
    mut schema: Value,
    columns: Value,
) -> Value {
    preserve_unknown(&mut schema);
    let (label, value) = MANAGED_BY;
    let singular = kind.to_lowercase();
    let plural = format!("{singular}s");
    json!({
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {
            "name": format!("{plural}.{}", generation.group),
            "labels": { label: value },
        },
        "spec": {
            "group": generation.group.as_str(),
            "scope": "Cluster",
            "names": {
                "kind": kind,
                "listKind": format!("{kind}List"),
                "plural": plural,
                "singular": singular,
                "shortNames": [short_name],
            },
            "versions": [{
                "name": generation.version.as_str(),
                "served": true,
                "storage": true,
                "subresources": { "status": {} },
                "additionalPrinterColumns": columns,
                "schema": { "openAPIV3Schema": schema },
            }],
        },
    })
}

fn column(name: &str, path: &str, kind: &str) -> Value {
    json!({ "name": name, "jsonPath": path, "type": kind })
}

/// The root schema of a resource: a required spec and an optional status.
fn root(description: &str, spec: Value, status: Value) -> Value {
    json!({
        "type": "object",
        "description": description,
        "required": ["spec"],
        "properties": { "spec": spec, "status": status },
    })
}

fn object(description: &str, properties: Value) -> Value {
    json!({ "type": "object", "description": description, "properties": properties })
}

fn text(description: &str) -> Value {
    json!({ "type": "string", "description": description, "maxLength": 253 })
}

fn name(description: &str) -> Value {
    json!({
        "type": "string",
        "description": description,
        "minLength": 1,
        "maxLength": 253,
        "pattern": "^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$",
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::FieldNames;

    fn usual() -> [Value; 2] {
        let [network, site, _] = all_definitions(&ApiGeneration::default(), ResourceLayout::Flat);
        [network, site]
    }

    #[test]
    fn a_definition_is_named_after_its_group_and_has_a_status() {
        let [network, site] = usual();
        assert_eq!(
            network["metadata"]["name"],
            "gridnetworks.grid.praxis-proxy.io"
        );
        assert_eq!(site["metadata"]["name"], "gridsites.grid.praxis-proxy.io");
        for definition in [&network, &site] {
            let version = &definition["spec"]["versions"][0];
            assert!(version["subresources"]["status"].is_object());
            assert_eq!(version["name"], "v1alpha1");
        }
    }

    #[test]
    fn schema_describes_every_rendered_field() {
        fn described(value: &Value, schema: &Value, path: &str) {
            for (key, member) in value.as_object().into_iter().flatten() {
                let property = &schema["properties"][key];
                assert!(property.is_object(), "{path}.{key}");
                described(member, property, &format!("{path}.{key}"));
            }
        }
        let generation = ApiGeneration::default();
        let [network, site] = usual();
        for (definition, rendered) in [
            (network, network::sample::complete(&generation)),
            (site, site::sample::complete(&generation)),
        ] {
            let spec = &schema(&definition)["properties"]["spec"];
            assert!(rendered["spec"].as_object().unwrap().len() > 3);
            described(&rendered["spec"], spec, "spec");
        }
    }

    /// Calls `with` on `schema` and every nested schema.
    fn visit(schema: &Value, path: &str, with: &mut impl FnMut(&str, &Value)) {
        with(path, schema);
        let properties = schema["properties"].as_object().into_iter().flatten();
        for (name, property) in properties {
            visit(property, &format!("{path}.{name}"), with);
        }
        if schema["items"].is_object() {
            visit(&schema["items"], &format!("{path}[]"), with);
        }
    }

    fn schema(definition: &Value) -> &Value {
        &definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
    }

    #[test]
    fn every_schema_is_structural_and_has_descriptions() {
        for definition in &usual() {
            let mut seen = 0;
            visit(schema(definition), "", &mut |path, schema| {
                seen += 1;
                assert!(schema["type"].is_string(), "{path}");
                assert!(
                    schema["description"].is_string() || path.ends_with("[]"),
                    "{path}"
                );
                for key in schema["required"].as_array().into_iter().flatten() {
                    let key = key.as_str().unwrap();
                    assert!(schema["properties"][key].is_object(), "{path}: {key}");
                }
            });
            assert!(seen > 10);
            assert!(!definition.to_string().contains("$ref"));
        }
    }

    #[test]
    fn field_names_follow_api_generation() {
        for (field_names, key, endpoint) in [
            (FieldNames::Old, "swimKeyRef", "egress"),
            (FieldNames::New, "swimKeySecretRef", "gatewayEndpoint"),
        ] {
            let generation = ApiGeneration {
                field_names,
                ..ApiGeneration::default()
            };
            let [network, site, _] = all_definitions(&generation, ResourceLayout::Flat);
            let spec = |of: &Value| schema(of)["properties"]["spec"]["properties"].clone();
            assert!(spec(&network)["tls"]["properties"][key].is_object());
            assert!(spec(&site)[endpoint].is_object());
        }
    }
}
