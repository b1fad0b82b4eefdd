//! Maps the name of a Kubernetes node or an etcd member to the ID of its machine.

use quorate_model::resource::ResourceId;

/// Returns the machine of a node, or `None` if the node's name does not follow Quorate's naming scheme.
#[must_use]
pub(crate) fn machine_of_node(cluster: &str, node: &str) -> Option<ResourceId> {
    let (pool, number) = node
        .strip_prefix(cluster)?
        .strip_prefix('-')?
        .rsplit_once('-')?;
    let is_valid = !pool.is_empty() && !number.starts_with('0');
    let number: u32 = number.parse().ok().filter(|_| is_valid)?;
    Some(ResourceId::new(format!("{cluster}/{pool}/{number}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_node::node_name;

    #[test]
    fn machine_of_node_reverses_node_name() {
        for id in ["shop/w/1", "shop/htz-cp/12", "my-shop/a-b-c/3"] {
            let machine = ResourceId::new(id);
            let cluster = id.split('/').next().unwrap();
            assert_eq!(
                super::machine_of_node(cluster, &node_name(&machine)),
                Some(machine)
            );
        }
    }

    #[test]
    fn machine_of_node_ignores_foreign_names() {
        for name in [
            "",
            "shop",
            "shop-",
            "shop-w",
            "shop--1",
            "shop-w-x",
            "shop-w-01",
            "shops-w-1",
        ] {
            assert_eq!(machine_of_node("shop", name), None, "{name}");
        }
    }
}
