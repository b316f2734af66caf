//! Registers filters, tests and functions behind the check for undefined values, so that none can omit it.

use std::collections::BTreeSet;

use minijinja::functions::Function;
use minijinja::value::{FunctionArgs, FunctionResult, Rest, ValueOrKwargs};
use minijinja::{Environment, Error, State, Value};

pub(super) use super::undefined::{Undefined, defined};

/// An engine, and the names of its filters and tests, which minijinja does not list.
pub(super) struct Registry {
    pub engine: Environment<'static>,
    pub filters: BTreeSet<&'static str>,
    pub tests: BTreeSet<&'static str>,
}

impl Registry {
    pub fn new(engine: Environment<'static>) -> Self {
        Self {
            engine,
            filters: BTreeSet::new(),
            tests: BTreeSet::new(),
        }
    }

    pub fn add_filter<F, Rv, Args>(&mut self, accepts: Undefined, name: &'static str, f: F)
    where
        F: Function<Rv, Args>,
        Rv: FunctionResult,
        Args: for<'a> FunctionArgs<'a>,
    {
        self.filters.insert(name);
        let filter = checked(accepts, Value::from_function(f));
        self.engine.add_filter(name, filter);
    }

    pub fn add_test<F, Rv, Args>(&mut self, accepts: Undefined, name: &'static str, test: F)
    where
        F: Function<Rv, Args>,
        Rv: FunctionResult,
        Args: for<'a> FunctionArgs<'a>,
    {
        self.tests.insert(name);
        let test = checked(accepts, Value::from_function(test));
        self.engine.add_test(name, test);
    }

    /// Adds a function. Its named arguments may be undefined, since `dict` and `namespace` only store them.
    pub fn add_function(&mut self, name: &'static str, function: Value) {
        let call = move |state: &mut State<'_, '_>, arguments: Rest<ValueOrKwargs>| {
            let arguments = arguments.into_values();
            arguments.iter().try_for_each(|v| defined(state, v))?;
            function.call(state, &arguments)
        };
        self.engine.add_function(name, call);
    }
}

fn checked(
    accepts: Undefined,
    function: Value,
) -> impl Fn(&mut State<'_, '_>, Rest<ValueOrKwargs>) -> Result<Value, Error> + Send + Sync {
    move |state, arguments| {
        let arguments = arguments.into_values();
        accepts.check(state, &arguments)?;
        function.call(state, &arguments)
    }
}
