//! Whether JSON is what a schema under `schemas/` says.

use serde_json::Value;

/// Validates each document with the schema of that name, and with its released version.
pub fn hold(schema: &str, documents: &[Value]) {
    let root = env!("CARGO_MANIFEST_DIR");
    validate(&format!("{root}/schemas/{schema}.schema.json"), documents);
    let released = format!("{root}/tests/fixtures/upgrade/b2ef576b-schemas/{schema}.schema.json");
    if std::fs::exists(&released).unwrap() {
        validate(&released, documents);
    }
}

fn validate(file: &str, documents: &[Value]) {
    let text: Value = serde_json::from_str(&std::fs::read_to_string(file).unwrap()).unwrap();
    let (mut schemas, mut compiler) = (boon::Schemas::new(), boon::Compiler::new());
    compiler.add_resource("schema.json", text).unwrap();
    let compiled = compiler.compile("schema.json", &mut schemas).unwrap();
    assert!(!documents.is_empty());
    for document in documents {
        if let Err(error) = schemas.validate(document, compiled) {
            panic!("{file}: {error:#}\n{document:#}");
        }
    }
}
