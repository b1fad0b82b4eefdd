//! Numbers by which the models name the same thing. Each kind has its own type, so that one cannot be
//! passed for another.

/// Defines a number that is an index of lists, and a part of keys for random draws.
macro_rules! id {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
        pub struct $name(pub u16);

        impl $name {
            /// The one at this index of a list.
            #[inline]
            #[must_use]
            pub const fn at(index: usize) -> Self {
                Self(index as u16)
            }
        }

        impl From<$name> for usize {
            #[inline]
            fn from(id: $name) -> Self {
                Self::from(id.0)
            }
        }

        impl From<$name> for u64 {
            #[inline]
            fn from(id: $name) -> Self {
                Self::from(id.0)
            }
        }
    };
}

id! {
    /// An endpoint of the network. Most are machines, and a machine that replaces another one has a new
    /// number. The others are the orchestrator, sites of clients, and DNS providers.
    EndpointId
}

id! {
    /// A role of a load balancer: one of the ports that it forwards.
    ListenerId
}

id! {
    /// A record set: one DNS name at one provider.
    RecordId
}
