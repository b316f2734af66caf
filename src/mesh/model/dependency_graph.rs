//! The service dependency graph: cycle detection and the longest chain.

use crate::types::ServiceName;

/// Maximum number of cycles reported.
const MAX_CYCLES: usize = 20;

/// Services and their dependencies.
#[derive(Debug)]
pub(crate) struct Graph<'a> {
    /// Sorted by name.
    names: Vec<&'a ServiceName>,
    /// The dependencies of each service, as indexes into `names`.
    next: Edges,
    reverse: Edges,
}

type Edges = Vec<Vec<usize>>;

impl<'a> Graph<'a> {
    /// Builds the graph from services sorted by name. Dependencies on unknown services are ignored.
    pub fn new<I>(services: impl Iterator<Item = (&'a ServiceName, I)>) -> Self
    where
        I: Iterator<Item = &'a ServiceName>,
    {
        let (names, dependencies): (Vec<_>, Vec<_>) = services.unzip();
        let next: Edges = dependencies
            .into_iter()
            .map(|to| to.filter_map(|to| names.binary_search(&to).ok()).collect())
            .collect();
        let mut reverse: Edges = vec![Vec::new(); names.len()];
        for (from, to) in next.iter().enumerate() {
            for to in to {
                if let Some(reverse) = reverse.get_mut(*to) {
                    reverse.push(from);
                }
            }
        }
        Self {
            names,
            next,
            reverse,
        }
    }

    /// Up to [`MAX_CYCLES`] disjoint cycles, each starting at its alphabetically first service. Empty only if the graph
    /// is acyclic.
    pub fn cycles(&self) -> Vec<Vec<&'a ServiceName>> {
        let mut found = Vec::new();
        let mut remaining = vec![true; self.names.len()];
        while found.len() < MAX_CYCLES {
            // After pruning, every remaining service has a remaining dependency, so any walk reaches a cycle.
            prune(&self.next, &self.reverse, &mut remaining);
            prune(&self.reverse, &self.next, &mut remaining);
            let Some(mut at) = remaining.iter().position(|remaining| *remaining) else {
                break;
            };
            let mut walk = Vec::new();
            let mut seen = vec![None; self.names.len()];
            let first = loop {
                match seen.get_mut(at) {
                    Some(Some(first)) => break *first,
                    Some(unseen) => *unseen = Some(walk.len()),
                    None => return found,
                }
                walk.push(at);
                let next = self.next.get(at).into_iter().flatten();
                match next.copied().find(|to| is_remaining(&remaining, *to)) {
                    Some(next) => at = next,
                    None => return found,
                }
            };
            let mut cycle = walk.split_off(first);
            let least = cycle.iter().min().copied();
            let least = cycle.iter().position(|at| Some(*at) == least);
            cycle.rotate_left(least.unwrap_or(0));
            for at in &cycle {
                if let Some(remaining) = remaining.get_mut(*at) {
                    *remaining = false;
                }
            }
            let names = cycle.iter().filter_map(|at| self.names.get(*at).copied());
            found.push(names.collect());
        }
        found
    }

    /// The number of services in the longest chain; 1 for a service without dependencies. All services on or between
    /// cycles are counted.
    pub fn longest_chain(&self) -> usize {
        let mut remaining = vec![true; self.names.len()];
        let below = prune(&self.next, &self.reverse, &mut remaining);
        let above = prune(&self.reverse, &self.next, &mut remaining);
        let circular = remaining.iter().filter(|remaining| **remaining).count();
        below.saturating_add(circular).saturating_add(above)
    }
}

fn is_remaining(remaining: &[bool], at: usize) -> bool {
    remaining.get(at).is_some_and(|remaining| *remaining)
}

/// Repeatedly removes services that have no remaining dependency. Returns the length of the longest chain removed.
fn prune(next: &Edges, reverse: &Edges, remaining: &mut [bool]) -> usize {
    let mut counts: Vec<usize> = next
        .iter()
        .map(|to| to.iter().filter(|to| is_remaining(remaining, **to)).count())
        .collect();
    let mut depths = vec![1_usize; next.len()];
    let mut ready: Vec<usize> = (0..next.len())
        .filter(|at| is_remaining(remaining, *at) && counts.get(*at) == Some(&0))
        .collect();
    let mut deepest = 0;
    while let Some(at) = ready.pop() {
        if let Some(remaining) = remaining.get_mut(at) {
            *remaining = false;
        }
        let depth = depths.get(at).copied().unwrap_or(1);
        deepest = deepest.max(depth);
        for from in reverse.get(at).into_iter().flatten().copied() {
            if !is_remaining(remaining, from) {
                continue;
            }
            if let Some(known) = depths.get_mut(from) {
                *known = (*known).max(depth.saturating_add(1));
            }
            if let Some(count) = counts.get_mut(from) {
                *count = count.saturating_sub(1);
                if *count == 0 {
                    ready.push(from);
                }
            }
        }
    }
    deepest
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(count: usize) -> Vec<ServiceName> {
        (0..count)
            .map(|n| ServiceName::new(&format!("s{n:05}")).unwrap())
            .collect()
    }

    fn graph<'a>(names: &'a [ServiceName], edges: &[(usize, usize)]) -> Graph<'a> {
        let mut next = vec![Vec::new(); names.len()];
        for (from, to) in edges {
            next[*from].push(&names[*to]);
        }
        Graph::new(names.iter().zip(next.into_iter().map(Vec::into_iter)))
    }

    #[test]
    fn longest_chain_is_measured_in_acyclic_graph() {
        let names = names(4);
        let chain = graph(&names, &[(0, 1), (1, 2), (0, 2), (3, 2)]);
        assert_eq!(chain.longest_chain(), 3);
        assert!(chain.cycles().is_empty());
        assert_eq!(graph(&names, &[]).longest_chain(), 1);
        assert_eq!(graph(&[], &[]).longest_chain(), 0);
    }

    #[test]
    fn every_cycle_is_found_starting_at_lowest_name() {
        let names = names(7);
        // 1 -> 0 -> 2 -> 1, 5 -> 6 -> 5, and ways in and out of the first.
        let edges = [(1, 0), (0, 2), (2, 1), (3, 0), (2, 4), (5, 6), (6, 5)];
        let found = graph(&names, &edges).cycles();
        assert_eq!(
            found,
            [
                vec![&names[0], &names[2], &names[1]],
                vec![&names[5], &names[6]]
            ]
        );
        let first = graph(&names[..5], &edges[..5]);
        assert_eq!(first.longest_chain(), 5); // 3 -> all of the circle -> 4
    }

    #[test]
    fn long_chain_does_not_overflow_stack() {
        let names = names(20_000);
        let mut edges: Vec<_> = (1..20_000).map(|n| (n - 1, n)).collect();
        assert_eq!(graph(&names, &edges).longest_chain(), 20_000);
        edges.push((19_999, 0));
        assert_eq!(graph(&names, &edges).cycles()[0].len(), 20_000);
    }
}
