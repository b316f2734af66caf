//! Registers minijinja's own filters, tests and functions again, each with the undefined values that it may receive.

use minijinja::value::{Rest, ValueOrKwargs};
use minijinja::{Environment, Error, State, UndefinedBehavior, Value, filters, tests};

use super::registry::Registry;
use super::undefined::Undefined::{Allowed, ByAttribute, Nested, Refused, Searched, Selected};

pub(super) fn register(registry: &mut Registry) {
    register_filters(registry);
    register_tests(registry);
    for (name, function) in Environment::new().globals() {
        if let Some(name) = ["dict", "namespace", "range"].iter().find(|n| **n == name) {
            registry.add_function(name, function);
        }
    }
}

fn register_filters(registry: &mut Registry) {
    macro_rules! add {
        ($accepts:expr => $($name:ident)*) => {
            $(registry.add_filter($accepts, stringify!($name), filters::$name);)*
        };
    }
    add!(Allowed => default);
    add!(Refused => abs capitalize escape float format int lines lower round safe split string title trim upper urlencode);
    add!(Nested => attr batch chain first items length list map slice zip);
    add!(Selected(1) => select reject);
    add!(Selected(2) => selectattr rejectattr);
    add!(ByAttribute(None) => max min sort unique);
    add!(ByAttribute(Some(1)) => sum);
    add!(ByAttribute(Some(2)) => join);
    registry.add_filter(Allowed, "d", filters::default);
    registry.add_filter(Nested, "count", filters::length);
    registry.add_filter(Refused, "e", filters::escape);
    registry.add_filter(Refused, "replace", replace);
    for (accepts, name) in [
        (Nested, "dictsort"),
        (ByAttribute(Some(1)), "groupby"),
        (Refused, "indent"),
        (Nested, "last"),
        (Refused, "pprint"),
        (Nested, "reverse"),
        (Refused, "tojson"),
    ] {
        let filter = move |state: &mut State<'_, '_>, arguments: Rest<ValueOrKwargs>| {
            let arguments = arguments.into_values();
            in_plain_engine(state, |plain| plain.apply_filter(name, &arguments))
        };
        registry.add_filter(accepts, name, filter);
    }
}

fn register_tests(registry: &mut Registry) {
    macro_rules! add {
        ($accepts:expr => $($function:ident: $($name:literal)*),*) => {
            $($(registry.add_test($accepts, $name, tests::$function);)*)*
        };
    }
    add!(Allowed => is_defined: "defined", is_undefined: "undefined");
    add!(Searched => is_in: "in");
    add!(Refused =>
        is_eq: "eq" "equalto" "==", is_ne: "ne" "!=", is_lt: "lt" "lessthan" "<", is_le: "le" "<=",
        is_gt: "gt" "greaterthan" ">", is_ge: "ge" ">=", is_startingwith: "startingwith", is_endingwith: "endingwith"
    );
    add!(Nested =>
        is_boolean: "boolean", is_even: "even", is_false: "false", is_filter: "filter", is_float: "float",
        is_integer: "int" "integer", is_iterable: "iterable", is_lower: "lower", is_mapping: "mapping", is_none: "none",
        is_number: "number", is_odd: "odd", is_safe: "safe" "escaped", is_sameas: "sameas", is_sequence: "sequence",
        is_string: "string", is_test: "test", is_true: "true", is_upper: "upper"
    );
    let divisible = |state: &mut State<'_, '_>, arguments: Rest<ValueOrKwargs>| {
        let arguments = arguments.into_values();
        in_plain_engine(state, |plain| plain.perform_test("divisibleby", &arguments))
    };
    registry.add_test(Refused, "divisibleby", divisible);
}

/// The exported `replace` follows `{% autoescape %}`, but takes no count.
fn replace(state: &mut State<'_, '_>, arguments: Rest<ValueOrKwargs>) -> Result<Value, Error> {
    let arguments = arguments.into_values();
    match arguments.len() {
        ..=3 => Value::from_function(filters::replace).call(state, &arguments),
        _ => in_plain_engine(state, |plain| plain.apply_filter("replace", &arguments)),
    }
}

/// Calls a built-in whose step-counting version minijinja does not export, and charges its steps to `state`.
fn in_plain_engine<T>(
    state: &State<'_, '_>,
    call: impl FnOnce(&mut State<'_, '_>) -> Result<T, Error>,
) -> Result<T, Error> {
    let mut engine = Environment::new();
    engine.set_undefined_behavior(UndefinedBehavior::Strict);
    engine.set_fuel(state.fuel_levels().map(|(_, remaining)| remaining));
    let mut plain = engine.empty_state();
    let result = call(&mut plain)?;
    state.consume_fuel(plain.fuel_levels().map_or(0, |(consumed, _)| consumed))?;
    Ok(result)
}
