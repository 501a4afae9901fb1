package controller

import (
	"fmt"
	"maps"
	"net/http"
	"runtime/debug"
	runtimemetrics "runtime/metrics"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/e2etest/long"
	"heraldlb.io/herald/e2etest/virtual"
	"heraldlb.io/herald/e2etest/wait"
	"heraldlb.io/herald/internal/kube"
	"heraldlb.io/herald/internal/service"
)

const (
	home       = "herald-system"
	configName = "herald-config"
)

// newConfigMapWorld returns a world with its configuration in a ConfigMap.
func newConfigMapWorld(t *testing.T) *world {
	w := newWorld(t)
	w.source = func(c *kube.Client, reg prometheus.Registerer) kube.ConfigSource {
		return c.ConfigMapSource(types.NamespacedName{Namespace: home, Name: configName}, log.NewNopLogger(), reg)
	}
	return w
}

// configure writes these documents to the ConfigMap.
func (w *world) configure(documents ...string) {
	w.t.Helper()
	data := map[string]string{"config.yaml": strings.Join(documents, "\n---\n")}
	if w.ConfigMap(home, configName) == nil {
		w.Create("configmaps", &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: home, Name: configName}, Data: data})
		return
	}
	w.EditConfigMap(home, configName, func(cm *corev1.ConfigMap) { cm.Data = data })
}

// document returns the YAML of an object, given as "kind name spec".
func document(text string) string {
	part := strings.SplitN(text, " ", 3)
	return fmt.Sprintf("apiVersion: heraldlb.io/v1beta1\nkind: %s\nmetadata: {name: %s}\nspec: %s", part[0], part[1], part[2])
}

// status returns the status that the controller wrote about the documents.
func (w *world) status() (s documentsStatus) {
	if cm := w.ConfigMap(home, configName+"-status"); cm != nil {
		if err := yaml.UnmarshalStrict([]byte(cm.Data[keyOfStatus]), &s); err != nil {
			w.t.Error(err)
		}
	}
	return s
}

func (w *world) wholeConditions() []metav1.Condition { return w.status().ConfigMap.Status.Conditions }

func (w *world) documentConditions(kind, name string) func() []metav1.Condition {
	return func() []metav1.Condition {
		for _, o := range w.status().Objects {
			if o.Kind == kind && o.Name == name {
				return o.Status.Conditions
			}
		}
		return nil
	}
}

// keeps waits until the copy of the accepted documents matches the ConfigMap.
func (w *world) keeps() {
	w.t.Helper()
	wait.For(w.t, "the accepted documents are kept", func() bool {
		kept := w.ConfigMap(home, configName+"-accepted")
		return kept != nil && maps.Equal(kept.Data, w.ConfigMap(home, configName).Data)
	})
}

var (
	lan  = document("IPAddressPool lan {addresses: [192.0.2.0/30]}")
	wan  = document("IPAddressPool wan {addresses: [198.51.100.0/24]}")
	l2   = document("L2Advertisement l2 {ipAddressPools: [lan]}")
	typo = document("IPAddressPool lan {adresses: [192.0.2.0/30]}")
)

func TestConfigMapConfigurationIsAppliedAndItsStatusWritten(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newConfigMapWorld(t)
		w.configure(lan, l2, document("IPAddressPool overlap {addresses: [192.0.2.0/24]}"))
		w.service("a")
		w.start("")
		w.shows("a", "192.0.2.0 @lan True:AddressAssigned")
		w.hasCondition("the ConfigMap", w.wholeConditions, "Accepted", metav1.ConditionTrue, "Accepted")
		w.hasCondition("pool lan", w.documentConditions("IPAddressPool", "lan"), "Available", metav1.ConditionTrue, "AddressesAvailable")
		w.hasCondition("pool overlap", w.documentConditions("IPAddressPool", "overlap"), "Accepted", metav1.ConditionFalse, "Overlap")
		w.hasCondition("advertisement", w.documentConditions("L2Advertisement", "l2"), "ResolvedRefs", metav1.ConditionTrue, "ResolvedRefs")
		w.hasEvent(configName, corev1.EventTypeWarning, "ConfigurationRejected", "IPAddressPool overlap: spec.addresses[0]")
		wait.For(t, "addresses are counted", func() bool {
			return slices.ContainsFunc(w.status().Objects, func(o namedStatus) bool {
				return o.Name == "lan" && o.Status.IPv4 != nil && *o.Status.IPv4 == v1beta1.AddressCounts{Total: "4", Assigned: 1, Available: "3"}
			})
		})
		for _, request := range w.Writes() {
			if strings.Contains(request, "ipaddresspools") || strings.Contains(request, "advertisements") {
				t.Errorf("asked for a resource that need not exist: %s", request)
			}
		}
		if n := w.Lists("ipaddresspools"); n > 0 {
			t.Errorf("listed pools %d times", n)
		}
	})
}

func TestRejectedConfigMapLeavesPreviousOneInForce(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newConfigMapWorld(t)
		w.configure(lan)
		stop := w.start("")
		w.service("a")
		w.shows("a", "192.0.2.0 @lan True:AddressAssigned")
		w.keeps()

		w.configure(typo, wan)
		w.hasCondition("the ConfigMap", w.wholeConditions, "Accepted", metav1.ConditionFalse, "InvalidDocument")
		w.hasEvent(configName, corev1.EventTypeWarning, "ConfigurationRejected", `data["config.yaml"] line 4: IPAddressPool has no field spec.adresses`)
		w.configIs("0", "1")
		w.service("b")
		w.shows("b", "192.0.2.1 @lan True:AddressAssigned")
		stop()

		// After a restart the accepted documents are still in force, and no event is repeated.
		events := len(w.Events(configName))
		w.start("")
		w.service("c")
		w.shows("c", "192.0.2.2 @lan True:AddressAssigned")
		w.hasCondition("the ConfigMap", w.wholeConditions, "Accepted", metav1.ConditionFalse, "InvalidDocument")
		if got := len(w.Events(configName)); got != events {
			t.Errorf("the restart made %d events: %v", got-events, w.reasons(configName))
		}

		w.configure(lan, wan)
		w.hasCondition("the ConfigMap", w.wholeConditions, "Accepted", metav1.ConditionTrue, "Accepted")
		w.hasEvent(configName, corev1.EventTypeNormal, "ConfigurationAccepted", "")
		w.configIs("1", "1")
		w.keeps()
		if got, want := w.shown("a"), "192.0.2.0 @lan True:AddressAssigned"; got != want {
			t.Errorf("a shows %q, want %q", got, want)
		}
	})
}

// configIs checks the metrics of the configuration source.
func (w *world) configIs(accepted, rejections string) {
	w.t.Helper()
	if err := testutil.CollectAndCompare(w.registry, strings.NewReader(`
# HELP herald_config_accepted 1 if the newest version of the ConfigMap is in force, 0 if an older one is or none. Only with --config-source=configmap.
# TYPE herald_config_accepted gauge
herald_config_accepted `+accepted+`
# HELP herald_config_rejections_total Rejected versions of the ConfigMap, including its deletion. Only with --config-source=configmap.
# TYPE herald_config_rejections_total counter
herald_config_rejections_total `+rejections+`
`), "herald_config_accepted", "herald_config_rejections_total"); err != nil {
		w.t.Error(err)
	}
}

func TestDeletedConfigMapLeavesConfigurationInForce(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newConfigMapWorld(t)
		w.configure(lan)
		stop := w.start("")
		w.service("a")
		w.shows("a", "192.0.2.0 @lan True:AddressAssigned")
		w.keeps()
		w.Delete("configmaps", home, configName)
		w.hasCondition("the ConfigMap", w.wholeConditions, "Accepted", metav1.ConditionFalse, "ConfigMapNotFound")
		w.hasEvent(configName, corev1.EventTypeWarning, "ConfigurationRejected", "it may be empty")
		w.service("b")
		w.shows("b", "192.0.2.1 @lan True:AddressAssigned")
		stop()
		w.start("")
		w.service("c")
		w.shows("c", "192.0.2.2 @lan True:AddressAssigned")

		w.configure(lan)
		w.hasCondition("the ConfigMap", w.wholeConditions, "Accepted", metav1.ConditionTrue, "Accepted")
	})
}

// The API server rejects the deletion of a pool object that is in use. Documents can disappear from a ConfigMap in many ways.
func TestPoolInUseSurvivesRemovalOfItsDocument(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newConfigMapWorld(t)
		w.configure(lan, wan)
		c, stop := w.launch(20*time.Millisecond, "")
		w.service("a", func(svc *corev1.Service) { svc.Annotations = map[string]string{service.AnnotationAddressPool: "lan"} })
		w.shows("a", "192.0.2.0 @lan True:AddressAssigned")
		w.uses(c, "lan")

		w.EditConfigMap(home, configName, func(cm *corev1.ConfigMap) { cm.Data = nil })
		w.hasCondition("the ConfigMap", w.wholeConditions, "Accepted", metav1.ConditionFalse, "PoolInUse")
		w.hasEvent(configName, corev1.EventTypeWarning, "ConfigurationRejected", "IPAddressPool lan was removed, but Services still hold its addresses")
		stop()
		c, _ = w.launch(20*time.Millisecond, "")
		w.service("b")
		w.shows("b", "192.0.2.1 @lan True:AddressAssigned")
		if got, want := w.shown("a"), "192.0.2.0 @lan True:AddressAssigned"; got != want {
			t.Errorf("a shows %q, want %q", got, want)
		}

		// An unused pool can be removed, also one whose addresses have just been released.
		w.configure(lan)
		w.hasCondition("the ConfigMap", w.wholeConditions, "Accepted", metav1.ConditionTrue, "Accepted")
		w.configure(wan)
		w.hasCondition("the ConfigMap", w.wholeConditions, "Accepted", metav1.ConditionFalse, "PoolInUse")
		w.Delete("services", "web", "a")
		w.Delete("services", "web", "b")
		w.hasCondition("the ConfigMap", w.wholeConditions, "Accepted", metav1.ConditionTrue, "Accepted")
		w.service("c")
		w.shows("c", "198.51.100.0 @wan True:AddressAssigned")
		w.uses(c, "wan")

		// An annotation permits the removal. Services keep addresses that another pool has.
		released := strings.Replace(wan, "{name: wan}", `{name: wan, annotations: {heraldlb.io/allow-release: "true"}}`, 1)
		w.configure(released)
		w.keeps()
		w.configure(strings.Replace(released, "name: wan", "name: internet", 1))
		w.shows("c", "198.51.100.0 @internet True:AddressAssigned")
		w.keeps()
		w.configure("# nothing")
		w.shows("c", "False:NoPools")
		w.hasCondition("the ConfigMap", w.wholeConditions, "Accepted", metav1.ConditionTrue, "Accepted")
	})
}

// A write of the same documents with other pools in use is not a repetition.
func TestChangeOfPoolsInUseIsNotARevertedWrite(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newConfigMapWorld(t)
		w.configure(lan, wan)
		c, stop := w.launch(20*time.Millisecond, "")
		in := func(name, pool string) {
			w.service(name, func(svc *corev1.Service) { svc.Annotations = map[string]string{service.AnnotationAddressPool: pool} })
		}
		in("a", "lan")
		w.uses(c, "lan")
		in("b", "wan")
		w.uses(c, "lan,wan")
		w.Delete("services", "web", "a")
		w.uses(c, "wan")
		stop()
		if got := w.reasons(configName + "-accepted"); len(got) > 0 {
			t.Errorf("events tell %q", got)
		}
	})
}

// uses waits until a controller has read that these pools are in use.
func (w *world) uses(c *Controller, pools string) {
	w.t.Helper()
	wait.For(w.t, "the pools in use are "+pools, func() bool {
		kept := c.documents.source.Accepted()
		return kept != nil && kept.Annotations[kube.AnnotationPoolsInUse] == pools
	})
}

// Documents have no creation time. The controller's copy shows which ones were in force first.
func TestConflictingDocumentLeavesAcceptedOnesInForce(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newConfigMapWorld(t)
		w.configure(wan)
		stop := w.start("")
		w.service("shop")
		w.shows("shop", "198.51.100.0 @wan True:AddressAssigned")
		w.keeps()

		guest := document("IPAddressPool guest {addresses: [198.51.100.0/28]}") // sorts before wan
		edited := document("IPAddressPool wan {addresses: [198.51.100.9-198.51.100.1]}")
		for _, documents := range [][]string{{wan, guest}, {edited, guest}} {
			w.configure(documents...)
			w.hasCondition("pool guest", w.documentConditions("IPAddressPool", "guest"), "Accepted", metav1.ConditionFalse, "Overlap")
			wait.For(t, "the document of wan that is in force is kept, and none of guest", func() bool {
				kept := w.ConfigMap(home, configName+"-accepted").Data["config.yaml"]
				return strings.Contains(kept, wan) && !strings.Contains(kept, "guest") && !strings.Contains(kept, "198.51.100.9")
			})
			stop()
			stop = w.start("")
		}
		w.hasCondition("pool wan", w.documentConditions("IPAddressPool", "wan"), "Accepted", metav1.ConditionFalse, "InvalidAddresses")
		w.service("late")
		w.shows("late", "198.51.100.1 @wan True:AddressAssigned")
		if got, want := w.shown("shop"), "198.51.100.0 @wan True:AddressAssigned"; got != want {
			t.Errorf("shop shows %q, want %q", got, want)
		}
	})
}

func TestWithoutConfigurationNoAddressChanges(t *testing.T) {
	for what, prepare := range map[string]func(*world){
		"missing": func(*world) {},
		"broken":  func(w *world) { w.configure(typo) },
	} {
		virtual.Run(t, what, func(t *testing.T) {
			w := newConfigMapWorld(t)
			prepare(w)
			w.service("holder", holding("lan", "192.0.2.3"))
			w.service("new")
			c, _ := w.launch(5*time.Millisecond, "")
			w.hasCondition("the ConfigMap", w.wholeConditions, "Accepted", metav1.ConditionFalse, map[string]string{"missing": "ConfigMapNotFound", "broken": "InvalidDocument"}[what])
			w.hasEvent(configName, corev1.EventTypeWarning, "ConfigurationRejected", "No configuration is in force")
			if err := c.Ready(); err == nil || !strings.Contains(err.Error(), "no configuration is in force") {
				t.Errorf("ready: %v", err)
			}
			for _, request := range w.Writes() {
				if strings.Contains(request, "services") {
					t.Errorf("wrote %s", request)
				}
			}
			w.configure(lan)
			w.shows("new", "192.0.2.0 @lan True:AddressAssigned")
			w.shows("holder", "192.0.2.3 @lan True:AddressAssigned")
			w.hasEvent(configName, corev1.EventTypeNormal, "ConfigurationAccepted", "")
			if err := c.Ready(); err != nil {
				t.Error(err)
			}
		})
	}
}

// Speakers have no CRDs in which they could report their subnets.
func TestConfigMapAvoidsNetworkAndBroadcastAddresses(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newConfigMapWorld(t)
		w.Create("nodes", &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n1"}, Status: corev1.NodeStatus{
			Addresses: []corev1.NodeAddress{{Type: corev1.NodeHostName, Address: "n1"}, {Type: corev1.NodeInternalIP, Address: "192.0.2.11"}},
		}})
		w.configure(document("IPAddressPool lan {addresses: [192.0.2.0/31, 192.0.2.255/32]}"))
		w.start("")
		w.service("a")
		w.shows("a", "192.0.2.1 @lan True:AddressAssigned")
		w.service("b")
		w.shows("b", "False:PoolExhausted")
		w.service("asks", func(svc *corev1.Service) { svc.Spec.LoadBalancerIP = "192.0.2.255" }) // a request is granted, because the subnet may be larger
		w.shows("asks", "192.0.2.255 @lan True:AddressAssigned")
	})
}

// The copy has additional annotations, so it may be too large although the ConfigMap is not.
func TestFailureToKeepDocumentsIsReported(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newConfigMapWorld(t)
		w.configure(lan)
		w.start("")
		w.keeps()
		w.Fault(func(r *http.Request) int {
			if r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, "-accepted") {
				return http.StatusRequestEntityTooLarge
			}
			return 0
		})
		w.configure(lan, wan)
		w.hasCondition("the ConfigMap", w.wholeConditions, "Kept", metav1.ConditionFalse, eventWriteRefused)
		w.hasEvent(configName, corev1.EventTypeWarning, eventWriteRefused, "No copy of the configuration in force can be kept")
		w.Fault(nil)
		w.keeps()
		w.hasCondition("the ConfigMap", w.wholeConditions, "Kept", metav1.ConditionTrue, "Kept")
	})
}

func TestStatusOfManyDocumentsFitsIntoConfigMap(t *testing.T) {
	s := documentsStatus{ConfigMap: namedStatus{Name: configName}}
	for i := range 400 {
		c := metav1.Condition{Type: "Accepted", Status: metav1.ConditionTrue, Reason: "Accepted", Message: strings.Repeat("x", 100)}
		if i%8 == 0 {
			c.Status = metav1.ConditionFalse
		}
		s.Objects = append(s.Objects, namedStatus{"IPAddressPool", fmt.Sprintf("p%03d", i), v1beta1.IPAddressPoolStatus{Conditions: []metav1.Condition{c}}})
	}
	for _, step := range []struct{ most, least, faulty int }{{4 << 20, 400, 50}, {50 << 10, 100, 50}, {7 << 10, 20, 20}, {0, 0, 0}} {
		text, err := s.text(step.most)
		var got documentsStatus
		if err != nil || yaml.Unmarshal([]byte(text), &got) != nil || got.ConfigMap.Name != configName {
			t.Errorf("at most %d bytes: %v in %.300s", step.most, err, text)
		}
		faulty := len(slices.DeleteFunc(slices.Clone(got.Objects), func(o namedStatus) bool { return o.Status.Conditions[0].Status == metav1.ConditionTrue }))
		if len(got.Objects) < step.least || faulty < step.faulty || got.Omitted != 400-len(got.Objects) || len(text) > step.most+300 ||
			!slices.IsSortedFunc(got.Objects, func(x, y namedStatus) int { return strings.Compare(x.Name, y.Name) }) {
			t.Errorf("at most %d bytes: %d bytes with %d objects, %d of them faulty, %d omitted", step.most, len(text), len(got.Objects), faulty, got.Omitted)
		}
	}
}

// If a configuration just fits into a ConfigMap, its status is several times longer.
func TestStatusOfManyDocumentsNeedsLittleMemory(t *testing.T) {
	long.Computes(t)
	s := documentsStatus{ConfigMap: namedStatus{Name: configName}}
	for i := range 8000 {
		c := metav1.Condition{Type: "Accepted", Status: metav1.ConditionTrue, Reason: "Accepted", Message: "The object is accepted", LastTransitionTime: metav1.Now()}
		s.Objects = append(s.Objects, namedStatus{"IPAddressPool", fmt.Sprint("p", i), v1beta1.IPAddressPoolStatus{Conditions: []metav1.Condition{c, c}}})
	}
	defer debug.SetGCPercent(debug.SetGCPercent(10))
	before, peak := heap(), uint64(0)
	done := make(chan struct{})
	var watching sync.WaitGroup
	watching.Go(func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(time.Millisecond):
				peak = max(peak, heap())
			}
		}
	})
	if _, err := s.text(maxStatus); err != nil {
		t.Error(err)
	}
	close(done)
	watching.Wait()
	if took := (max(peak, before) - before) >> 20; took > 16 {
		t.Errorf("it took %d MiB", took)
	}
}

func heap() uint64 {
	samples := []runtimemetrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	runtimemetrics.Read(samples)
	return samples[0].Value.Uint64()
}

func TestObjectBeyondLimitsOfAPIServerIsAcceptedWithWarning(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		w := newConfigMapWorld(t)
		w.configure(document("IPAddressPool lan {addresses: [" + strings.Repeat("192.0.2.0/24, ", 1025) + "]}"))
		w.start("")
		wait.For(t, "the pool is accepted with a warning", func() bool {
			c := meta.FindStatusCondition(w.documentConditions("IPAddressPool", "lan")(), "Accepted")
			return c != nil && c.Status == metav1.ConditionTrue && strings.Contains(c.Message, "spec.addresses: has 1025 entries")
		})
	})
}
