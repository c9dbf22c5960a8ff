//! Renders the JSON patch that puts a stock image's command under `fencedlock run`, and the one that undoes it.
//!
//! The patch inserts and never replaces, so it contains none of the workload's arguments, which may hold a
//! password. Its `test` operations make it fail on a workload that has changed or is already patched.

use serde_json::{Map, Value, json};

use super::{
    choices::Choices,
    error::{Flag, InitError},
    facts::WorkloadFacts,
};

/// The name of the volume and of the init container.
const NAME: &str = "fencedlock";
/// The image that was published with this binary. Only the build of a release sets it.
const PUBLISHED_IMAGE: Option<&str> = option_env!("FENCEDLOCK_DEFAULT_IMAGE");

/// The volume's mount path. In our own image, `/fencedlock` is the binary.
const DIRECTORY: &str = "/opt/fencedlock";

/// The operations on one pod spec, and those that undo them. Paths are relative to the pod spec.
pub(super) struct Patch<'a> {
    facts: &'a WorkloadFacts,
    pub(super) text: String,
    pub(super) undo: String,
}

impl Patch<'_> {
    fn operation(&self, op: &str, path: &str, value: Option<&Value>) -> String {
        let value = value.map_or_default(|value| format!("  value: {value}\n"));
        format!(
            "- op: {op}\n  path: {}{path}\n{value}",
            self.facts.pod_pointer
        )
    }

    fn push(&mut self, op: &str, path: &str, value: &Value) {
        self.text += &self.operation(op, path, Some(value));
    }

    fn push_undo(&mut self, op: &str, path: &str, value: Option<&Value>) {
        self.undo += &self.operation(op, path, value);
    }

    /// Adds items at the start of a list, which may not exist.
    fn prepend(&mut self, path: &str, items: &[Value]) {
        if list(self.facts.pod_spec(), path).is_empty() {
            self.push("test", path, &Value::Null);
            self.push("add", path, &items.into());
        } else {
            for (index, item) in items.iter().enumerate() {
                self.push("add", &format!("{path}/{index}"), item);
            }
        }

        for item in items {
            // The API server adds defaults to an object, so only its name is compared.
            match item.get("name") {
                Some(name) => self.push_undo("test", &format!("{path}/0/name"), Some(name)),
                None => self.push_undo("test", &format!("{path}/0"), Some(item)),
            }
            self.push_undo("remove", &format!("{path}/0"), None);
        }
    }

    /// Sets a field of the pod spec.
    fn set(&mut self, path: &str, value: &Value) {
        self.push("add", path, value);
        match self.facts.pod_spec().pointer(path) {
            Some(before) => self.push_undo("add", path, Some(before)),
            None => self.push_undo("remove", path, None),
        }
    }
}

fn list<'a>(value: &'a Value, pointer: &str) -> &'a [Value] {
    value
        .pointer(pointer)
        .and_then(Value::as_array)
        .map_or(&[], Vec::as_slice)
}

/// `new_account` replaces the pod's ServiceAccount. Adds the patch's side effects to `notes`.
pub(super) fn render<'a>(
    facts: &'a WorkloadFacts,
    choices: &Choices,
    lock: &str,
    new_account: Option<&str>,
    notes: &mut Vec<String>,
) -> Result<Patch<'a>, InitError> {
    let pod = facts.pod_spec();
    let lists = ["/volumes", "/initContainers", "/containers"];
    if let Some(taken) = lists
        .iter()
        .find(|path| list(pod, path).iter().any(|item| item["name"] == NAME))
    {
        return Err(InitError::Invalid(format!(
            "{}: {} already has an entry named {NAME}: rename it",
            facts.id,
            &taken[1..]
        )));
    }

    let (index, container) = choose_container(pod, choices)?;
    let program = list(container, "/command").first();
    let mut command = run_prefix(facts, choices, lock);
    if program.is_none() {
        command.extend(entrypoint(container, choices)?);
    }

    let operator_image = facts.operator_image.as_deref();
    let image = choices.image.as_deref().or(operator_image).or(PUBLISHED_IMAGE).ok_or_else(|| {
        Flag::Image.ask(format!(
            "An init container copies the binary from the operator's image, but no Deployment of the operator was \
             found, in namespace {} (see --operator) or in --filename. What is that image's name and tag?",
            choices.operator.operator_namespace()
        ))
    })?;

    let at = format!("/containers/{index}");
    let mut patch = Patch {
        facts,
        text: format!("# A JSON patch for {}.\n", facts.id),
        undo: format!(
            "# A JSON patch that takes fencedlock run out of {} again.\n",
            facts.id
        ),
    };

    patch.push("test", &format!("{at}/name"), &container["name"]);
    if let Some(program) = program {
        patch.push("test", &format!("{at}/command/0"), program);
    }
    patch.prepend(
        &format!("{at}/command"),
        &command.into_iter().map(Value::from).collect::<Vec<_>>(),
    );
    patch.prepend(
        &format!("{at}/volumeMounts"),
        &[json!({"name": NAME, "mountPath": DIRECTORY, "readOnly": true})],
    );

    patch.prepend("/initContainers", &[init_container(pod, container, image)]);
    patch.prepend("/volumes", &[json!({"name": NAME, "emptyDir": {}})]);
    patch.set("/automountServiceAccountToken", &true.into());
    if let Some(account) = new_account {
        patch.set("/serviceAccountName", &account.into());
        // The API server copies the name to this deprecated field, and uses it if the name is absent.
        patch.push_undo("add", "/serviceAccount", Some(&"".into()));
    }

    notes.extend(side_effects(facts, container, image, new_account));
    Ok(patch)
}

/// The words of `fencedlock run` that precede the container's own command.
fn run_prefix(facts: &WorkloadFacts, choices: &Choices, lock: &str) -> Vec<String> {
    let run = [&*format!("{DIRECTORY}/{NAME}"), "run", "--lock", lock].map(str::to_owned);
    // A service that started without a claim would still lack one after the switch to Enforce.
    let flags = (!facts.is_long_running)
        .then_some("--allow-no-epoch")
        .into_iter()
        .chain(choices.run_flag);

    let mut command: Vec<_> = run.into_iter().chain(flags.map(str::to_owned)).collect();
    command.push("--".to_owned());
    command
}

fn choose_container<'a>(
    pod: &'a Value,
    choices: &Choices,
) -> Result<(usize, &'a Value), InitError> {
    let containers = list(pod, "/containers");
    let index = match &choices.container {
        Some(name) => containers
            .iter()
            .position(|container| container["name"] == **name),
        None => (containers.len() == 1).then_some(0),
    };

    index
        .map(|index| (index, &containers[index]))
        .ok_or_else(|| {
            let names: Vec<_> = containers
                .iter()
                .filter_map(|container| container["name"].as_str())
                .collect();
            Flag::Container.ask(format!(
                "Which of these containers does the work: {}?",
                names.join(", ")
            ))
        })
}

/// The words that start the application of a container without `command`. Only its image knows them.
fn entrypoint(container: &Value, choices: &Choices) -> Result<Vec<String>, InitError> {
    let has_args = !list(container, "/args").is_empty();
    let text = choices.entrypoint.as_deref().ok_or_else(|| {
        // The kubelet ignores the image's CMD once `command` is set.
        let wanted = if has_args { "ENTRYPOINT" } else { "ENTRYPOINT, followed by its CMD" };
        Flag::Entrypoint.ask(format!(
            "The container has no command. What is the {wanted} of image {}, as words or a JSON array?",
            container["image"]
        ))
    })?;

    let words: Vec<String> = if text.trim_start().starts_with('[') || text.contains(['"', '\'']) {
        serde_json::from_str(text).map_err(|error| {
            InitError::Invalid(format!(
                "--entrypoint: use words without quotes, or a JSON array of strings: {error}"
            ))
        })?
    } else {
        text.split_whitespace().map(str::to_owned).collect()
    };

    if words.is_empty() && !has_args {
        return Err(InitError::Invalid(
            "--entrypoint: must not be empty, because the container has no args".to_owned(),
        ));
    }
    // The kubelet expands variables in `command`, but not in an image's entrypoint.
    Ok(words.iter().map(|word| word.replace('$', "$$")).collect())
}

/// Builds the init container, which satisfies the restricted Pod Security level. It copies the worker's CPU and
/// memory, so that the pod's effective requests and QoS class do not change.
fn init_container(pod: &Value, worker: &Value, image: &str) -> Value {
    let resources = |kind: &str| -> Map<_, _> {
        let given = worker["resources"][kind].as_object().into_iter().flatten();
        let kept = given.filter(|(name, _)| ["cpu", "memory"].contains(&name.as_str()));
        kept.map(|(name, amount)| (name.clone(), amount.clone()))
            .collect()
    };

    json!({
        "name": NAME,
        "image": image,
        "args": ["copy-binary", DIRECTORY],
        "volumeMounts": [{"name": NAME, "mountPath": DIRECTORY}],
        "resources": {"requests": resources("requests"), "limits": resources("limits")},
        "securityContext": {
            "runAsNonRoot": pod["securityContext"]["runAsUser"] != 0,
            "allowPrivilegeEscalation": false,
            "readOnlyRootFilesystem": true,
            "capabilities": {"drop": ["ALL"]},
            "seccompProfile": {"type": "RuntimeDefault"},
        },
    })
}

fn side_effects(
    facts: &WorkloadFacts,
    container: &Value,
    image: &str,
    new_account: Option<&str>,
) -> Vec<String> {
    let mut notes = vec![format!(
        "Container {} will run under fencedlock run. Its pod must be able to pull {image}.",
        container["name"]
    )];
    notes.extend(new_account.map(|account| {
        format!(
            "The pod gets the new ServiceAccount {account}, so that other pods cannot take the lock. Give it the \
             image pull secrets, annotations and permissions that the pod needs from the account default."
        )
    }));

    if !facts.is_long_running {
        notes.push(
            "A run that hangs keeps the lock, so that later runs wait: make sure that the Job has \
             activeDeadlineSeconds. The patch adds --allow-no-epoch, so an outage of the operator stops no run in \
             mode Observe."
                .to_owned(),
        );
    }

    if facts.pod_spec()["automountServiceAccountToken"] == false {
        notes.push(
            "The patch enables automountServiceAccountToken, because fencedlock run needs the token."
                .to_owned(),
        );
    }

    let has_probe = ["startupProbe", "readinessProbe", "livenessProbe"]
        .iter()
        .any(|probe| container[probe].is_object());
    if facts.is_long_running && has_probe {
        notes.push(
            "A pod that waits for the lock fails its probes, so a rolling update may never finish. Use one \
             replica, and the strategy Recreate for a Deployment."
                .to_owned(),
        );
    }

    notes
}
