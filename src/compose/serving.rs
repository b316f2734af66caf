//! Gives templates `mesh.services.NAME.serving`, and records which lists they read.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use minijinja::value::{Enumerator, Object, Value};

use super::World;
use super::rules::serving::{ServingLists, lists};
use crate::types::{NodeName, ServiceName};

/// The lists for the templates of one service on one machine. By default, every assigned machine serves.
#[derive(Debug, Default)]
pub(super) struct Serving {
    lists: Option<Arc<ServingLists>>,
    read: Mutex<BTreeSet<ServiceName>>,
}

impl Serving {
    pub fn of(world: &World<'_>) -> Arc<Self> {
        let lists = world.serving.get_or_init(|| Arc::new(lists(world)));
        Arc::new(Self {
            lists: Some(Arc::clone(lists)),
            read: Mutex::default(),
        })
    }

    /// The lists that the templates have read.
    pub fn read(&self) -> Vec<(&ServiceName, &Vec<NodeName>)> {
        let read = self.read.lock().unwrap_or_else(PoisonError::into_inner);
        let list = |name: &ServiceName| self.lists.as_ref()?.get_key_value(name);
        read.iter().filter_map(list).collect()
    }

    /// `mesh.services`, given the map of the `declared` services.
    pub fn services(self: &Arc<Self>, declared: Value) -> Value {
        Value::from_object(Services {
            declared,
            serving: Arc::clone(self),
        })
    }

    /// The list of `service`, which then counts as read.
    pub fn nodes(&self, service: &str) -> Option<&[NodeName]> {
        let (name, nodes) = self.lists.as_ref()?.get_key_value(service)?;
        let mut read = self.read.lock().unwrap_or_else(PoisonError::into_inner);
        read.insert(name.clone());
        Some(nodes)
    }
}

#[derive(Debug)]
struct Services {
    declared: Value,
    serving: Arc<Serving>,
}

/// One service. `serving` is not enumerated, since it would change the output of templates that print the service.
#[derive(Debug)]
struct Service {
    name: Value,
    declared: Value,
    serving: Arc<Serving>,
}

fn item(map: &Value, key: &Value) -> Option<Value> {
    map.get_item(key).ok().filter(|value| !value.is_undefined())
}

fn keys(map: &Value) -> Enumerator {
    Enumerator::Values(map.try_iter().into_iter().flatten().collect())
}

impl Object for Services {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        Some(Value::from_object(Service {
            name: key.clone(),
            declared: item(&self.declared, key)?,
            serving: Arc::clone(&self.serving),
        }))
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        keys(&self.declared)
    }
}

impl Object for Service {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        if key.as_str() != Some("serving") {
            return item(&self.declared, key);
        }
        let nodes = self.serving.nodes(self.name.as_str()?);
        let list = nodes.map(|nodes| nodes.iter().map(ToString::to_string).collect());
        list.or_else(|| item(&self.declared, &Value::from("nodes")))
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        keys(&self.declared)
    }
}
