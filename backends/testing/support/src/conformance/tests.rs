//! Runs the suite against an in-memory provider: a correct provider passes, and the suite finds each flaw.

use super::{ConformanceSample, SwitchOff, conform};
use ipnet::Ipv4Net;
use quorate_adapter_contract::{
    BoxFuture, Owner, PreflightProblem, PreflightReport, ProviderAdapter,
};
use quorate_model::call::{
    AdapterId, ApiError, Call, CallResult, ErrorClass, MachineState, ProviderResource, Reply, Verb,
};
use quorate_model::resource::{Kind, OpenPort, Resource, ResourceId, ResourceSpec};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// One way in which an adapter can be wrong.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ProviderFlaw {
    None,
    CreatesTwice,
    ShowsForeign,
    AdoptsForeign,
    DeletesForeign,
    BlindPreflight,
    ForgetsFingerprint,
    WrongField,
    NoAddress,
    IncompleteList,
    UpdateReplaces,
    UpdateDoesNothing,
    AcceptsInvalid,
    AcceptsProbe,
    DeletesInUse,
    KeepsDeleted,
    FailsOnAbsent,
    LeaksSecret,
    NoOwners,
    StoppedIsFailed,
    StartDoesNothing,
    StartReplaces,
    RestartChangesAddress,
    StartsAnything,
}

#[derive(Clone)]
struct StoredResource {
    owner: Owner,
    observed: ProviderResource,
}

type StoredResources = BTreeMap<ResourceId, StoredResource>;

type SharedAccount = Arc<Mutex<(StoredResources, u32)>>;

struct MemoryProvider {
    account: SharedAccount,
    owner: Owner,
    flaw: ProviderFlaw,
}

fn error(class: ErrorClass) -> CallResult {
    Err(ApiError::new(class, "no"))
}

impl MemoryProvider {
    fn respond(&self, call: &Call) -> CallResult {
        let mut account = self.account.lock().unwrap();
        let (stored, serial) = &mut *account;
        let flaw = self.flaw;
        let existing = stored.get(&call.target).cloned();
        let ours = existing
            .clone()
            .filter(|entry| entry.owner == self.owner || flaw == ProviderFlaw::ShowsForeign);
        match call.verb {
            Verb::List => {
                let mine = |entry: &&StoredResource| entry.owner == self.owner;
                let all = stored
                    .values()
                    .filter(mine)
                    .map(|entry| entry.observed.clone());
                let skip = usize::from(flaw == ProviderFlaw::IncompleteList);
                Ok(Reply::List(all.skip(skip).collect()))
            }
            Verb::Await if flaw == ProviderFlaw::LeaksSecret && ours.is_some() => {
                Err(ApiError::new(ErrorClass::Auth, "hunter2 is not welcome"))
            }
            Verb::Await => Ok(ours.map_or(Reply::Absent, |entry| Reply::Exists(entry.observed))),
            Verb::Create => self.create(call, stored, serial),
            Verb::Update => match ours {
                None => error(ErrorClass::NotFound),
                Some(_) if flaw == ProviderFlaw::UpdateDoesNothing => Ok(Reply::Done),
                Some(entry) => {
                    let serial = match flaw {
                        ProviderFlaw::UpdateReplaces => 99,
                        _ => entry.observed.provider_id.parse().unwrap(),
                    };
                    let observed = self.show(call.resource.as_ref().unwrap(), serial);
                    stored.get_mut(&call.target).unwrap().observed = observed;
                    Ok(Reply::Done)
                }
            },
            Verb::Delete => {
                let kills = flaw == ProviderFlaw::DeletesForeign;
                let Some(_) = ours.or(existing.filter(|_| kills)) else {
                    return match flaw {
                        ProviderFlaw::FailsOnAbsent => error(ErrorClass::NotFound),
                        _ => Ok(Reply::Done),
                    };
                };
                let used = call.kind == Kind::Network && stored.len() > 1;
                if used && flaw != ProviderFlaw::DeletesInUse {
                    return error(ErrorClass::Busy);
                }
                if flaw != ProviderFlaw::KeepsDeleted {
                    stored.remove(&call.target);
                }
                Ok(Reply::Done)
            }
            Verb::Start | Verb::Restart => match (ours, stored.get_mut(&call.target)) {
                (Some(_), Some(entry)) => self.change_power(call.verb, &mut entry.observed),
                _ if flaw == ProviderFlaw::StartsAnything => Ok(Reply::Done),
                _ => error(ErrorClass::NotFound),
            },
            Verb::Probe if flaw == ProviderFlaw::AcceptsProbe => Ok(Reply::Done),
            _ => error(ErrorClass::Invalid),
        }
    }

    fn change_power(&self, verb: Verb, machine: &mut ProviderResource) -> CallResult {
        let stopped = machine.state == MachineState::Stopped;
        match self.flaw {
            ProviderFlaw::StartDoesNothing => return Ok(Reply::Done),
            ProviderFlaw::StartReplaces if stopped => machine.provider_id = "99".to_owned(),
            ProviderFlaw::RestartChangesAddress if verb == Verb::Restart => {
                machine.address = Some(Ipv4Addr::new(192, 0, 2, 2));
            }
            _ => {}
        }
        (machine.state, machine.powered_off) = (MachineState::Running, false);
        Ok(Reply::Done)
    }

    fn create(&self, call: &Call, stored: &mut StoredResources, serial: &mut u32) -> CallResult {
        let flaw = self.flaw;
        if let Some(existing) = stored.get(&call.target)
            && flaw != ProviderFlaw::CreatesTwice
        {
            let mine = existing.owner == self.owner || flaw == ProviderFlaw::AdoptsForeign;
            return if mine {
                Ok(Reply::Exists(existing.observed.clone()))
            } else {
                error(ErrorClass::Exists)
            };
        }
        let resource = call.resource.as_ref().unwrap();
        if call.target.as_str().contains("bad") && flaw != ProviderFlaw::AcceptsInvalid {
            return error(ErrorClass::Invalid);
        }
        *serial += 1;
        let observed = self.show(resource, *serial);
        let owner = self.owner.clone();
        let entry = StoredResource {
            owner,
            observed: observed.clone(),
        };
        stored.insert(call.target.clone(), entry);
        Ok(Reply::Exists(observed))
    }

    fn show(&self, resource: &Resource, serial: u32) -> ProviderResource {
        let kind = resource.spec.kind();
        let mut fields = BTreeMap::new();
        if let ResourceSpec::Machine { image, .. } = &resource.spec {
            let wrong = self.flaw == ProviderFlaw::WrongField;
            let image = if wrong { "other" } else { image };
            fields.insert("image".to_owned(), image.to_owned());
        }
        if let ResourceSpec::Firewall { public_ports, .. } = &resource.spec {
            let ports = serde_json::to_string(public_ports).unwrap();
            fields.insert("public_ports".to_owned(), ports);
        }
        let forgets = self.flaw == ProviderFlaw::ForgetsFingerprint;
        ProviderResource {
            id: resource.id.clone(),
            kind,
            provider_id: serial.to_string(),
            fingerprint: if forgets {
                0
            } else {
                resource.spec.fingerprint()
            },
            state: MachineState::Running,
            address: (kind == Kind::Machine && self.flaw != ProviderFlaw::NoAddress)
                .then_some(Ipv4Addr::new(192, 0, 2, 1)),
            private: None,
            powered_off: false,
            partly_deleted: false,
            host_key: None,
            fields,
        }
    }
}

impl ProviderAdapter for MemoryProvider {
    fn call<'a>(&'a self, call: &'a Call) -> BoxFuture<'a, CallResult> {
        Box::pin(async move { self.respond(call) })
    }

    fn preflight<'a>(&'a self, desired: &'a [Arc<Resource>]) -> BoxFuture<'a, PreflightReport> {
        Box::pin(async move {
            let account = self.account.lock().unwrap();
            let taken = |resource: &&Arc<Resource>| {
                let entry = account.0.get(&resource.id);
                entry.is_some_and(|entry| entry.owner != self.owner)
            };
            let taken = desired.iter().filter(taken);
            let problem = |resource: &Arc<Resource>| PreflightProblem {
                what: resource.id.to_string(),
                fix: "another name".to_owned(),
            };
            match self.flaw {
                ProviderFlaw::BlindPreflight => PreflightReport::default(),
                _ => Vec::from_iter(taken.map(problem)).into(),
            }
        })
    }

    fn owners(&self) -> BoxFuture<'_, Result<Vec<Owner>, ApiError>> {
        Box::pin(async move {
            let account = self.account.lock().unwrap();
            let owners = account.0.values().map(|entry| entry.owner.clone());
            match self.flaw {
                ProviderFlaw::NoOwners => Ok(Vec::new()),
                _ => Ok(owners.collect()),
            }
        })
    }
}

fn resource(id: &str, spec: ResourceSpec) -> Arc<Resource> {
    Arc::new(Resource {
        id: ResourceId::new(id),
        provider: "mem".to_owned(),
        spec,
    })
}

fn network(cidr: &str) -> ResourceSpec {
    ResourceSpec::Network {
        region: "r".to_owned(),
        cidr: cidr.parse::<Ipv4Net>().unwrap(),
    }
}

fn firewall(public_ports: &[u16]) -> ResourceSpec {
    ResourceSpec::Firewall {
        region: "r".to_owned(),
        mesh_port: 51820,
        public_ports: public_ports.iter().map(|port| (*port).into()).collect(),
        ssh: OpenPort::ssh(),
        roles: Vec::new(),
    }
}

fn machine() -> ResourceSpec {
    ResourceSpec::Machine {
        region: "r".to_owned(),
        zone: "r".to_owned(),
        machine_type: "small".to_owned(),
        image: "debian".to_owned(),
        spot: false,
        system_disk_gib: None,
        roles: Vec::new(),
        existing: None,
        creation: Default::default(),
    }
}

async fn failures_with(flaw: ProviderFlaw) -> Vec<String> {
    let account = SharedAccount::default();
    let provider = |uid, flaw| MemoryProvider {
        account: Arc::clone(&account),
        owner: Owner {
            cluster: "shop".to_owned(),
            uid,
            provider: "a".to_owned(),
        },
        flaw,
    };
    let (ours, theirs) = (provider(1, flaw), provider(2, ProviderFlaw::None));
    let resources = vec![
        resource("shop/network.mem/r", network("10.0.0.0/24")),
        resource("shop/firewall.mem/r", firewall(&[443])),
        resource("shop/w/1", machine()),
    ];
    let by_hand = Arc::clone(&account);
    let switch_off: SwitchOff = Box::new(move |machine| {
        let stored = &mut by_hand.lock().unwrap().0;
        let shown = &mut stored.get_mut(&machine.id).unwrap().observed;
        shown.powered_off = true;
        shown.state = match flaw {
            ProviderFlaw::StoppedIsFailed => MachineState::Error,
            _ => MachineState::Stopped,
        };
        Box::pin(async {})
    });
    let sample = ConformanceSample {
        switch_off: Some(switch_off),
        cluster: ResourceId::new("shop"),
        owner: ours.owner.clone(),
        adapter_id: AdapterId::Provider(Arc::from("mem")),
        updates: vec![resource("shop/firewall.mem/r", firewall(&[80, 443]))],
        in_use: vec![ResourceId::new("shop/network.mem/r")],
        refused: vec![(resource("shop/bad/1", machine()), ErrorClass::Invalid)],
        other_owner: Some((&theirs, resources.clone())),
        resources,
        addresses: Vec::new(),
        secrets: vec!["hunter2".to_owned()],
        timeout: Duration::ZERO,
        poll: Duration::ZERO,
    };
    conform(&ours, sample).await
}

#[tokio::test]
async fn conform_accepts_a_correct_provider() {
    assert_eq!(
        failures_with(ProviderFlaw::None).await,
        Vec::<String>::new()
    );
}

#[tokio::test]
async fn conform_finds_every_flaw() {
    let cases = [
        (ProviderFlaw::CreatesTwice, "created twice with one key"),
        (ProviderFlaw::ShowsForeign, "another owner, but is shown"),
        (ProviderFlaw::AdoptsForeign, "is taken, but"),
        (
            ProviderFlaw::DeletesForeign,
            "another owner's resource changed",
        ),
        (ProviderFlaw::BlindPreflight, "does not find taken names"),
        (ProviderFlaw::ForgetsFingerprint, "is shown as"),
        (ProviderFlaw::WrongField, "image is shown as other"),
        (ProviderFlaw::NoAddress, "has no address"),
        (ProviderFlaw::IncompleteList, "the list shows"),
        (ProviderFlaw::UpdateReplaces, "was replaced by an update"),
        (ProviderFlaw::UpdateDoesNothing, "is shown as"),
        (ProviderFlaw::AcceptsInvalid, "must be refused as invalid"),
        (ProviderFlaw::AcceptsProbe, "is not for providers"),
        (ProviderFlaw::DeletesInUse, "is in use, but"),
        (ProviderFlaw::KeepsDeleted, "still exists"),
        (ProviderFlaw::FailsOnAbsent, "a second deletion answers"),
        (ProviderFlaw::LeaksSecret, "shows a secret"),
        (ProviderFlaw::NoOwners, "their owners are"),
        (ProviderFlaw::StoppedIsFailed, "is listed as Some(Error)"),
        (ProviderFlaw::StartDoesNothing, "does not start"),
        (ProviderFlaw::StartReplaces, "came back as"),
        (
            ProviderFlaw::RestartChangesAddress,
            "a restart changed a running machine",
        ),
        (ProviderFlaw::StartsAnything, "another owner, but its start"),
        (ProviderFlaw::StartsAnything, "is gone, but its restart"),
    ];
    for (flaw, sentence) in cases {
        let failures = failures_with(flaw).await;
        let found = failures.iter().any(|message| message.contains(sentence));
        assert!(found, "{flaw:?}: {failures:#?}");
    }
}
