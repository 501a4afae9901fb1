package light

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"

	"heraldlb.io/herald/internal/kube/kubetest/apiserver"
)

// serviceAccount is the directory with a pod's credentials for the API server.
const serviceAccount = "/var/run/secrets/kubernetes.io/serviceaccount"

// healthEndpoint is where a kubelet answers health checks by default.
const healthEndpoint = "127.0.0.1:10248"

// heartbeat is the interval at which a kubelet renews its Lease.
const heartbeat = 2500 * time.Millisecond

// Kubelet is the configuration of a node's kubelet.
type Kubelet struct {
	Node       string
	Addresses  []netip.Addr
	Pods       []netip.Prefix // the ranges of pods' addresses, one of each family
	Kubeconfig string
	API        netip.AddrPort
	CA, Token  string            // files, for pods that use the API server
	Programs   map[string]string // the programs that run as containers, by image
	Liveness   []string          // the names of the containers whose liveness probes are run
	Start      []string          // the command that starts them, with their own commands as arguments; empty to start them directly
	Logs       string            // a directory
	Version    string
}

var (
	podResource   = schema.GroupVersionResource{Version: "v1", Resource: "pods"}
	nodeResource  = schema.GroupVersionResource{Version: "v1", Resource: "nodes"}
	leaseResource = schema.GroupVersionResource{Group: "coordination.k8s.io", Version: "v1", Resource: "leases"}
)

// kubelet runs the pods of a node.
type kubelet struct {
	Kubelet
	api     dynamic.Interface
	network *podNetwork
	// reported is when the node's status was last written.
	reported time.Time

	mu      sync.Mutex
	running map[types.UID]*pod
}

// Run registers the node and runs its pods until ctx is done. All pods end with this process.
func (c Kubelet) Run(ctx context.Context) error {
	cfg, err := clientcmd.BuildConfigFromFlags("", c.Kubeconfig)
	if err != nil {
		return err
	}
	cfg.QPS = -1
	k := &kubelet{Kubelet: c, running: map[types.UID]*pod{}}
	if k.api, err = dynamic.NewForConfig(cfg); err != nil {
		return err
	}
	if err := k.provideServiceAccount(); err != nil {
		return err
	}
	if k.network, err = newPodNetwork(c.Pods); err != nil {
		return err
	}
	health, err := net.Listen("tcp", healthEndpoint)
	if err != nil {
		return err
	}
	defer health.Close()
	go http.Serve(health, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	go k.sendHeartbeats(ctx)
	_, informer := cache.NewInformerWithOptions(cache.InformerOptions{
		ListerWatcher: &cache.ListWatch{
			ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
				return k.api.Resource(podResource).List(ctx, k.ownPods(o))
			},
			WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
				return k.api.Resource(podResource).Watch(ctx, k.ownPods(o))
			},
		},
		ObjectType: &unstructured.Unstructured{},
		Handler: cache.ResourceEventHandlerFuncs{
			AddFunc:    func(obj any) { k.sync(ctx, obj) },
			UpdateFunc: func(_, obj any) { k.sync(ctx, obj) },
		},
	})
	informer.RunWithContext(ctx)
	return nil
}

func (k *kubelet) ownPods(o metav1.ListOptions) metav1.ListOptions {
	o.FieldSelector = fields.OneTermEqualSelector("spec.nodeName", k.Node).String()
	return o
}

// provideServiceAccount writes the credentials with which containers use the API, at the same path as in any cluster.
func (k *kubelet) provideServiceAccount() error {
	if err := os.MkdirAll(serviceAccount, 0o755); err != nil {
		return err
	}
	for from, to := range map[string]string{k.CA: "ca.crt", k.Token: "token"} {
		data, err := os.ReadFile(from)
		if err == nil {
			err = os.WriteFile(filepath.Join(serviceAccount, to), data, 0o644)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// sendHeartbeats registers the node and renews its Lease until ctx is done.
func (k *kubelet) sendHeartbeats(ctx context.Context) {
	tick := time.NewTicker(heartbeat)
	defer tick.Stop()
	for {
		if err := k.report(ctx); err != nil && ctx.Err() == nil {
			fmt.Fprintln(os.Stderr, "report:", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

func (k *kubelet) report(ctx context.Context) error {
	nodes, leases := k.api.Resource(nodeResource), k.api.Resource(leaseResource).Namespace(corev1.NamespaceNodeLease)
	node, err := nodes.Get(ctx, k.Node, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		node, err = create(ctx, nodes, &corev1.Node{
			TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Node"},
			ObjectMeta: metav1.ObjectMeta{Name: k.Node, Labels: map[string]string{corev1.LabelHostname: k.Node, corev1.LabelOSStable: "linux"}},
			Spec:       corev1.NodeSpec{PodCIDR: k.Pods[0].String(), PodCIDRs: []string{k.Pods[0].String(), k.Pods[1].String()}},
		})
	}
	if err != nil {
		return err
	}
	now := time.Now()
	// The Lease comes before the status, because a Ready node without a Lease would be set to NotReady.
	lease := coordinationv1.Lease{TypeMeta: metav1.TypeMeta{APIVersion: "coordination.k8s.io/v1", Kind: "Lease"}, ObjectMeta: metav1.ObjectMeta{Name: k.Node, Namespace: corev1.NamespaceNodeLease},
		Spec: coordinationv1.LeaseSpec{HolderIdentity: &k.Node, LeaseDurationSeconds: new(int32(10)), RenewTime: &metav1.MicroTime{Time: now}}}
	_, err = patch(ctx, leases, k.Node, apiserver.Object{"spec": lease.Spec})
	if apierrors.IsNotFound(err) {
		_, err = create(ctx, leases, &lease)
	}
	if err != nil {
		return err
	}
	var known corev1.Node
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(node.Object, &known); err != nil {
		return err
	}
	if !nodeReady(&known) || now.Sub(k.reported) > 10*heartbeat {
		boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
		if err != nil {
			return err
		}
		status := corev1.NodeStatus{NodeInfo: corev1.NodeSystemInfo{KubeletVersion: k.Version, OperatingSystem: "linux", BootID: strings.TrimSpace(string(boot))},
			Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue, Reason: "KubeletReady", LastHeartbeatTime: metav1.Time{Time: now}, LastTransitionTime: metav1.Time{Time: now}}}}
		for _, a := range k.Addresses {
			status.Addresses = append(status.Addresses, corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: a.String()})
		}
		if _, err = patch(ctx, nodes, k.Node, apiserver.Object{"status": status}, "status"); err == nil {
			k.reported = now
			k.reportPods(ctx)
		}
	}
	return err
}

// reportPods writes the status of all ready pods again, because those of a node that was NotReady are not ready either. After an outage of the API
// server, the informer can notice this a minute later.
func (k *kubelet) reportPods(ctx context.Context) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, runs := range k.running {
		go func() {
			runs.mu.Lock()
			defer runs.mu.Unlock()
			if runs.ready() {
				runs.report(ctx)
			}
		}()
	}
}

// sync starts a new pod, ends a deleted one, and corrects the status of others.
func (k *kubelet) sync(ctx context.Context, obj any) {
	var p corev1.Pod
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(obj.(*unstructured.Unstructured).Object, &p); err != nil {
		fmt.Fprintln(os.Stderr, "pod:", err)
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	runs := k.running[p.UID]
	switch {
	case runs == nil && p.DeletionTimestamp != nil: // it belongs to the node's previous run
		go k.removePod(ctx, &p)
	case runs == nil:
		runs = k.newPod(&p)
		k.running[p.UID] = runs
		go runs.run(ctx)
	case p.DeletionTimestamp != nil:
		runs.end()
	default:
		go runs.correctStatus(ctx, &p)
	}
}

// removePod removes a pod that has ended from the API.
func (k *kubelet) removePod(ctx context.Context, p *corev1.Pod) {
	for ctx.Err() == nil {
		_, err := patch(ctx, k.api.Resource(podResource).Namespace(p.Namespace), p.Name, apiserver.Object{"metadata": apiserver.Object{"finalizers": nil}})
		if err == nil || apierrors.IsNotFound(err) {
			break
		}
		time.Sleep(time.Second)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.running, p.UID)
}

func create(ctx context.Context, to dynamic.ResourceInterface, obj any) (*unstructured.Unstructured, error) {
	o, err := apiserver.Encode(obj)
	if err != nil {
		return nil, err
	}
	return to.Create(ctx, &unstructured.Unstructured{Object: o}, metav1.CreateOptions{FieldManager: "kubelet"})
}

func patch(ctx context.Context, to dynamic.ResourceInterface, name string, change apiserver.Object, subresources ...string) (*unstructured.Unstructured, error) {
	data, err := json.Marshal(change)
	if err != nil {
		return nil, err
	}
	return to.Patch(ctx, name, types.MergePatchType, data, metav1.PatchOptions{FieldManager: "kubelet"}, subresources...)
}

// temporary reports whether a failed request may succeed later.
func temporary(err error) bool {
	return !apierrors.IsNotFound(err) && !apierrors.IsInvalid(err) && !apierrors.IsBadRequest(err)
}
