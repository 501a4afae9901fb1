package problem

import (
	corev1 "k8s.io/api/core/v1"

	"heraldlb.io/herald/internal/service"
)

// This file declares the problems of Herald's installation and of the cluster around it.

// These name no file: the checkout's manifests would replace the images of an installation with those of the tag dev.
const (
	install   = "install Herald with make install, its manifest or its chart"
	Reinstall = "repeat the command that installed Herald"
)

const afterComparing = "compare with heraldctl observe; to activate Herald, "

// The problems of the installation.
var (
	UnsupportedKubernetes = declare(Problem{
		ID: "UnsupportedKubernetes", Check: CheckKubernetes, Severity: Error,
		Meaning: "Kubernetes lacks APIs that Herald uses",
		Remedy:  "upgrade the cluster",
	})
	KindNotInstalled = declare(Problem{
		ID: "NotInstalled", Check: CheckCRDs, Severity: Error,
		Meaning: "the API server does not serve Herald's kinds",
		Remedy:  install,
	})
	NotInstalled = declare(Problem{
		ID: "NotInstalled", Check: CheckControllers, Severity: Error,
		Meaning: "the namespace contains neither controllers nor speakers",
		Remedy:  install + ", or select another namespace with --herald-namespace",
	})
	NotAllowed = declare(Problem{
		ID: "NotAllowed", Check: CheckPermissions, Severity: Error,
		Meaning: "a service account of Herald lacks permissions",
		Remedy:  Reinstall + ": a role or its binding was changed or removed",
	})
	SecretNotAllowed = declare(Problem{
		ID: "NotAllowed", Check: CheckPermissions, Severity: Error,
		Meaning: "speakers may not read the Secret with the password of a BGPPeer",
		Remedy:  "add the Secret to the resourceNames of the Role herald-speaker, in the file that you have installed it from",
	})
	ImageNotPulled = declare(Problem{
		ID: "PodNotReady", Check: CheckPods, Severity: Error,
		Meaning: "a node cannot pull an image of Herald",
		Remedy: "push the image to a registry that the node reaches, and give the pods imagePullSecrets if it needs a " +
			"password; or load the image into the node",
	})
	PodNotReady = declare(Problem{
		ID: "PodNotReady", Check: CheckPods, Severity: Error,
		Meaning: "a pod of Herald is not ready",
		Remedy:  "kubectl -n NAMESPACE logs NAME",
	})
	SpeakersNotReady = declare(Problem{
		ID: "SpeakersNotReady", Check: CheckPods, Severity: Error,
		Meaning: "the speakers' DaemonSet has fewer ready pods than nodes",
		Remedy:  "kubectl -n NAMESPACE get pods -l app.kubernetes.io/component=speaker -o wide",
	})
	MemoryLimitLow = declare(Problem{
		ID: "MemoryLimitLow", Check: CheckPods, Severity: Warning,
		Meaning: "a container needs more than four fifths of its memory limit in a cluster of this size",
		Remedy:  raiseMemory,
	})
	ManyBuckets = declare(Problem{
		ID: "MemoryLimitLow", Check: CheckPods, Severity: Warning,
		Meaning: "the steering container needs that much for distribution AllNodes, mostly for UDP or session affinity",
		Remedy:  raiseMemory + ", or " + fewerBuckets,
	})
	ReportsIgnored = declare(Problem{
		ID: "ReportsIgnored", Check: CheckSpeakers, Severity: Warning,
		Meaning: "the AnnouncementSlices of a node exceed its share of the controller's memory, so Services can have wrong conditions",
		Remedy: "check who uses the token of the node's speaker. Then remove any finalizers from the slices, and let the speaker " +
			"write them again: kubectl delete announcementslices --field-selector nodeName=NAME",
	})
	SpeakerSkew = declare(Problem{
		ID: "VersionSkew", Check: CheckVersions, Severity: Warning,
		Meaning: "speakers have different versions",
		Remedy:  "finish the rollout: kubectl -n NAMESPACE rollout status ds/NAME",
	})
	ControllerSkew = declare(Problem{
		ID: "VersionSkew", Check: CheckVersions, Severity: Warning,
		Meaning: "the leading controller has another version than the speakers",
		Remedy:  Reinstall + ", with the images of one version",
	})
	OutdatedProgram = declare(Problem{
		ID: "OutdatedProgram", Check: CheckVersions, Severity: Warning,
		Meaning: "a program is older than the manifest of its pod: an upgrade has kept the old image",
		Remedy:  "name the images of the manifest's own build in it, or run this in your clone of Herald: make install MANIFEST=YOUR-FILE",
	})
	Observing = declare(Problem{
		ID: service.ReasonObserving, Check: CheckActive, Severity: Warning,
		Meaning: "controllers or speakers run with --observe: they assign and announce nothing",
		Remedy:  afterComparing + "apply its manifest without --observe",
	})
)

// The problems of the controllers.
var (
	NoControllerReady = declare(Problem{
		ID: "NoControllerReady", Check: CheckControllers, Severity: Error,
		Meaning: "no controller is ready: new Services wait for addresses, and existing ones keep theirs",
		Remedy:  "kubectl -n NAMESPACE describe deployment NAME",
	})
	ControllerNotReady = declare(Problem{
		ID: "ControllerNotReady", Check: CheckControllers, Severity: Warning,
		Meaning: "some controllers are not ready",
		Remedy:  "kubectl -n NAMESPACE get pods -l app.kubernetes.io/component=controller",
	})
	NoLeader = declare(Problem{
		ID: "NoLeader", Check: CheckControllers, Severity: Error,
		Meaning: "no controller is leading",
		Remedy:  "kubectl -n NAMESPACE logs deploy/NAME",
	})
	ClockSkew = declare(Problem{
		ID: "ClockSkew", Check: CheckControllers, Severity: Warning,
		Meaning: "the clocks of the leading controller and the API server differ",
		Remedy:  "synchronize the clocks of all machines, for example with NTP",
	})
)

const raiseMemory = "set resources.limits.memory of the container to twice its need, in the chart's values or your kustomization"

const fewerBuckets = "give these Services an advertisement with distribution EntryNode or followPods: false"

const separateClasses = "let only one of them serve Services without a class: " +
	"run Herald's controller with --lb-class=" + service.Class + ", or remove the other one. " +
	"MetalLB or a second Herald can get its own --lb-class instead"

// The problems of the cluster.
var (
	OtherLoadBalancer = declare(Problem{
		ID: "OtherLoadBalancer", Check: CheckOthers, Severity: Warning,
		Meaning: "another program may also serve Services without a loadBalancerClass",
		Remedy:  separateClasses,
	})
	AddressOfAnother = declare(Problem{
		ID: "AddressOfAnother", Check: CheckOthers, Severity: Error,
		Meaning: "another program has assigned the address of a Service without a loadBalancerClass",
		Remedy:  separateClasses + ". If it is gone, " + clearAddress,
	})
	EveryNodeExcluded = declare(Problem{
		ID: "EveryNodeExcluded", Check: CheckEligible, Severity: Error,
		Meaning: "every node has the label " + corev1.LabelNodeExcludeBalancers + ", so no node may announce addresses",
		Remedy:  "kubectl label node NAME " + corev1.LabelNodeExcludeBalancers + "-",
	})
)
