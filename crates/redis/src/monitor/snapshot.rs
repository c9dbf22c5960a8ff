//! Reads what a poll compares, for any number of boundaries on one primary.

use std::{collections::BTreeSet, slice, sync::Arc};

use redis::Value;

use super::users::Users;
use crate::{
    audit::denials::Denial,
    connection::{
        cluster::Address,
        error::RedisFailure,
        info::Features,
        server::{RedisServer, RedisSession, Reply, args, parse_reply},
    },
    guard::{activate::FenceState, names::RedisNames},
};

/// The fence of each lock, or why it could not be read.
pub(crate) type Fences = Vec<Result<FenceState, RedisFailure>>;

/// The state that is the same for all boundaries on a primary.
#[derive(Clone)]
pub(crate) struct ServerState {
    pub(crate) identity: String,
    /// The replicas, or all nodes of the cluster.
    pub(crate) nodes: BTreeSet<Address>,
    pub(crate) users: Arc<Users>,
    pub(crate) features: Features,
    /// Only some polls read them.
    pub(crate) other_nodes: Option<OtherNodes>,
    /// Only some polls read them.
    pub(crate) denials: Option<Arc<[Denial]>>,
}

/// The features and users of each node but the primary, or `None` for one that cannot be read.
pub(crate) type OtherNodes = Arc<[Option<(Features, Users)>]>;

/// The result of one poll for one boundary.
pub(crate) struct Snapshot {
    pub(crate) server: ServerState,
    pub(crate) fence: FenceState,
}

/// How to read the keys of the fences.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum KeyRead {
    /// One `MGET`. It fails as a whole, and cannot span the slots of a cluster.
    Together,
    /// A pipeline with a `GET` for each key.
    Separately,
}

/// Reads the snapshot of one boundary.
pub(crate) async fn read_one(
    server: &RedisServer,
    session: &mut RedisSession,
    names: &RedisNames,
) -> Result<Snapshot, RedisFailure> {
    let (server, mut fences) =
        read(server, session, slice::from_ref(names), KeyRead::Separately).await?;
    Ok(Snapshot {
        server,
        fence: fences.remove(0)?,
    })
}

/// Reads the server's state, and the fence of each lock. A fence that cannot be read affects no other.
pub(crate) async fn read(
    server: &RedisServer,
    session: &mut RedisSession,
    locks: &[RedisNames],
    key_read: KeyRead,
) -> Result<(ServerState, Fences), RedisFailure> {
    let topology = session.topology().await?;
    let keys = locks.iter().flat_map(RedisNames::fence_keys).collect();
    let (values, users) = read_keys_and_users(session, keys, key_read).await?;

    let mut values = values.into_iter();
    let mut fences: Vec<_> = locks
        .iter()
        .map(|names| FenceState::parse(names, &topology.run_id, &mut values, &users.names))
        .collect();

    let nodes = if topology.is_in_cluster {
        forget_keyless_owners(session, fences.iter_mut().flatten()).await?;
        server.cluster_nodes(session).await?
    } else {
        // Sentinel also knows the replicas that are disconnected.
        topology
            .replicas
            .into_iter()
            .chain(server.known_nodes())
            .collect()
    };

    let state = ServerState {
        identity: topology.identity,
        nodes: nodes.into_iter().collect(),
        users: Arc::new(users),
        features: topology.features,
        other_nodes: None,
        denials: None,
    };
    Ok((state, fences))
}

/// Uses one pipeline, because an activation between the two reads looks like a missing owner.
async fn read_keys_and_users(
    session: &mut RedisSession,
    keys: Vec<String>,
    key_read: KeyRead,
) -> Result<(Vec<Reply>, Users), RedisFailure> {
    let mut commands = match key_read {
        KeyRead::Together => vec![[args(["MGET"]), keys].concat()],
        KeyRead::Separately => keys.iter().map(|key| args(["GET", key])).collect(),
    };
    commands.push(args(["ACL", "LIST"]));

    let mut replies = session.pipeline(&commands).await?;
    let users = Users::parse(&parse_reply::<Vec<String>>(replies.pop())?);

    if key_read == KeyRead::Together {
        replies = parse_reply::<Vec<Value>>(replies.pop())?
            .into_iter()
            .map(Ok)
            .collect();
    }
    Ok((replies, users))
}

async fn forget_keyless_owners(
    session: &mut RedisSession,
    fences: impl Iterator<Item = &mut FenceState>,
) -> Result<(), RedisFailure> {
    let (users, fences): (Vec<_>, Vec<_>) = fences
        .filter_map(|fence| Some((fence.users.get(&fence.epoch)?.clone(), fence)))
        .unzip();
    for (fence, rules) in fences.into_iter().zip(read_rules(session, &users).await?) {
        fence.forget_keyless_owner(&rules);
    }
    Ok(())
}

/// Reads the nodes other than `server`.
pub(crate) async fn read_other_nodes(server: &RedisServer, state: &ServerState) -> OtherNodes {
    let nodes: Vec<_> = state
        .nodes
        .iter()
        .filter(|node| **node != server.address())
        .cloned()
        .collect();

    let reads = server
        .connect_to_others(&nodes)
        .await
        .into_iter()
        .map(|(_, session)| async move {
            let mut session = session.ok()?;
            let features = session
                .info(&["persistence", "modules"])
                .await
                .ok()?
                .features();
            let lines: Vec<String> = session.query(&args(["ACL", "LIST"])).await.ok()?;
            Some((features, Users::parse(&lines)))
        });

    futures::future::join_all(reads).await.into()
}

async fn read_rules(
    session: &mut RedisSession,
    users: &[String],
) -> Result<Vec<Value>, RedisFailure> {
    // The driver rejects an empty pipeline.
    if users.is_empty() {
        return Ok(Vec::new());
    }

    let commands: Vec<_> = users
        .iter()
        .map(|user| args(["ACL", "GETUSER", user]))
        .collect();
    Ok(session
        .pipeline(&commands)
        .await?
        .into_iter()
        .collect::<Result<_, _>>()?)
}
