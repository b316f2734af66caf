//! The conditions for `data = true` on a Redis provider.

use crate::kinds::Provider;
use crate::mesh::Service;

impl Service {
    /// The reason that grid could not replace the keys of this Redis provider. It follows "`data = true`".
    pub(crate) fn obstacle_to_redis_data(&self) -> Option<String> {
        let provides = self.provides.as_ref()?;
        let Provider::Redis(redis) = &provides.provider else {
            return None;
        };
        let conflicts = [
            redis.conflict_with_data(),
            provides.runs.user.as_ref().map(|_| "`as`"),
            (self.nodes.len() > 1).then_some("several machines"),
        ];
        if let Some(conflict) = conflicts.into_iter().flatten().next() {
            return Some(format!("cannot be combined with {conflict}"));
        }
        self.server_units().is_empty().then(|| {
            "requires a server from `packages`, without `apply`, `run`, `image` or `via`".to_owned()
        })
    }
}
