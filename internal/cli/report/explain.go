package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/controller"
	"heraldlb.io/herald/internal/problem"
	"heraldlb.io/herald/internal/service"
)

// Step is the result of checking one step between a Service and its traffic.
type Step struct {
	Title    string   `json:"title"`
	Address  string   `json:"address,omitempty"` // empty if the step is about all addresses
	Verdict  string   `json:"verdict"`
	Text     string   `json:"text"`
	Evidence []string `json:"evidence,omitempty"`
}

// add makes the first text that of the step, and further ones its evidence.
func (s *Step) add(text string) {
	if s.Text == "" {
		s.Text = text
	} else {
		s.Evidence = append(s.Evidence, text)
	}
}

// Explanation describes why a Service is announced or not.
type Explanation struct {
	Service string   `json:"service"`
	Steps   []Step   `json:"steps"`
	Verdict string   `json:"verdict"` // the worst one of the steps
	Summary string   `json:"summary"`
	Advice  []string `json:"advice"` // what the user can do
}

// explainer adds steps to an Explanation.
type explainer struct {
	*Snapshot
	svc       *corev1.Service
	key       types.NamespacedName
	config    *config.Config
	announced []Announcement // of this Service
	speakers  []Speaker
	caveat    string // limits the summary if no problem is found
	out       Explanation
}

// Explain checks all steps of a Service, which can have any type.
func Explain(s *Snapshot, svc *corev1.Service) Explanation {
	e := &explainer{Snapshot: s, svc: svc, key: types.NamespacedName{Namespace: svc.Namespace, Name: svc.Name}}
	e.config, _ = config.New(s.Resources)
	e.out = Explanation{Service: e.key.String(), Verdict: VerdictOK, Advice: []string{}}
	e.announced = Announcements(s, Filter{Service: e.key.String()})
	e.speakers = Speakers(s)
	if service.AdmitsNobody(svc) {
		p := problem.Unreached.Of(service.ReasonNoClients)
		e.fail("Request", p.Meaning+": "+list(svc.Spec.LoadBalancerSourceRanges), e.remedy(p))
	}
	if e.class() && e.request() {
		held := service.AddressesOf(svc)
		addressed := e.address(held)
		if e.lease(); addressed {
			e.endpoints()
			if announced := held.From(service.Virtual, service.Foreign); len(announced) > 0 {
				e.announcement(announced)
			}
			e.onNodes(held.From(service.OnNode))
		}
		e.egress()
	}
	e.conclude()
	return e.out
}

// step adds a step. The advice is for all verdicts except VerdictOK.
func (e *explainer) step(s Step, advice ...string) {
	e.out.Steps = append(e.out.Steps, s)
	if s.Verdict == VerdictOK {
		return
	}
	e.out.Verdict = worse(e.out.Verdict, s.Verdict)
	for _, one := range advice {
		if one != "" && !slices.Contains(e.out.Advice, one) {
			e.out.Advice = append(e.out.Advice, one)
		}
	}
}

// worse returns the worse of two verdicts.
func worse(x, y string) string {
	order := []string{VerdictOK, VerdictUnknown, VerdictWarning, VerdictFailed}
	return order[max(slices.Index(order, x), slices.Index(order, y))]
}

// note adds a text about a problem.Note to a step. The advice is only for what needs attention.
func (e *explainer) note(s *Step, text string) {
	s.Evidence, e.caveat = append(s.Evidence, "note: "+text), "see the notes"
}

// remedy returns what to do if the Service has a problem.
func (e *explainer) remedy(p problem.Problem) string {
	f := found(p, serviceObject(e.svc), "")
	f.pool = requestedPool(e.svc)
	return e.fitted(f).Remedy
}

// skip reports whether an input of a step could not be read, and adds the step with VerdictUnknown.
func (e *explainer) skip(s Step, parts ...Input) bool {
	why := e.unknown(parts)
	if why == "" {
		return false
	}
	s.Verdict, s.Text = VerdictUnknown, why
	e.step(s)
	return true
}

// ok adds a step without problems, and returns true.
func (e *explainer) ok(title, text string) bool {
	e.step(Step{Title: title, Verdict: VerdictOK, Text: text})
	return true
}

// fail adds a step with VerdictFailed, and returns false.
func (e *explainer) fail(title, text, advice string) bool {
	e.step(Step{Title: title, Verdict: VerdictFailed, Text: text}, advice)
	return false
}

// class checks whether Herald serves the Service.
func (e *explainer) class() bool {
	recreate := "recreate the Service with spec.loadBalancerClass: " + cmp.Or(e.Class, service.Class) + " (the field is immutable)"
	served := service.OfClass(e.svc, e.Class)
	switch named := e.svc.Spec.LoadBalancerClass; {
	case e.svc.Spec.Type != corev1.ServiceTypeLoadBalancer:
		return e.fail("Class", fmt.Sprintf("its type is %s: only Services of type LoadBalancer get external addresses", e.svc.Spec.Type), "set spec.type: LoadBalancer")
	case !served && named == nil:
		return e.fail("Class", "it has no loadBalancerClass, but this controller serves class "+e.Class+" only", recreate)
	case !served:
		return e.fail("Class", fmt.Sprintf("its loadBalancerClass is %s, which belongs to another load balancer: Herald ignores the Service", service.Quote(*named)),
			"to let Herald serve it, "+recreate)
	case named == nil:
		return e.ok("Class", "type LoadBalancer without a class: Herald serves it")
	default:
		return e.ok("Class", fmt.Sprintf("type LoadBalancer of class %s: Herald serves it", *named))
	}
}

func (e *explainer) request() bool {
	if e.svc.DeletionTimestamp != nil {
		return e.fail("Request", "the Service is being deleted", "")
	}
	req, _ := service.Of(e.svc, e.Class)
	if req.Fault != nil {
		e.fail("Request", req.Fault.Message, "correct the Service: "+string(req.Fault.Reason))
		return true // it keeps its addresses
	}
	text := "any address"
	if len(req.Families) > 0 {
		text = "an address for " + list(req.Families)
	}
	switch {
	case len(req.Addresses) == 1:
		text = "the address " + list(req.Addresses)
	case len(req.Addresses) > 1:
		text = "the addresses " + list(req.Addresses)
	}
	switch {
	case len(req.Pools) == 1:
		text += " from pool " + req.Pool()
	case len(req.Pools) > 1:
		text += " from each of the pools " + list(req.Pools)
	}
	if req.Sharing.Key != "" {
		text += ", shared under the key " + service.Quote(req.Sharing.Key)
	}
	if len(e.svc.Spec.ExternalIPs) > 0 {
		text += "; Herald ignores its spec.externalIPs: use the annotation " + service.AnnotationAddresses + " instead"
	}
	for _, ignored := range service.Ignored(e.svc) {
		e.step(Step{Title: "Request", Verdict: VerdictWarning, Text: ignored.Why}, ignored.Remedy)
	}
	return e.ok("Request", text)
}

// address describes the Service's addresses, and why pools cannot provide a missing one.
func (e *explainer) address(held []service.Held) bool {
	allocated := service.Condition(e.svc)
	switch {
	case e.Observes() && len(held) > 0:
		text := observingControllers + ", and the Service keeps those that it has"
		e.step(Step{Title: "Address", Verdict: VerdictWarning, Text: text}, e.remedy(problem.Observing))
		return true
	case e.Observes():
		return e.fail("Address", observingControllers, e.remedy(problem.Observing))
	case allocated == nil:
		return e.fail("Address", problem.NotConsidered.Meaning, e.remedy(problem.NotConsidered))
	case allocated.Status == metav1.ConditionTrue:
		e.ok("Address", allocated.Message)
		return len(held) > 0
	}
	step := Step{Title: "Address", Verdict: VerdictFailed,
		Text: fmt.Sprintf("%s (%s, for %s)", allocated.Message, allocated.Reason, Age(e.Now, allocated.LastTransitionTime.Time))}
	for _, c := range controller.NewSurvey(e.Class, e.config, e.Resources, e.cluster()).Considered(e.key) {
		line := fmt.Sprintf("pool %s, %s: %s", c.Pool, c.Family, c.Why)
		if c.Family == "" {
			line = c.Why
		}
		step.Evidence = append(step.Evidence, line)
	}
	e.step(step, e.remedy(problem.Unassigned.Of(allocated.Reason)))
	return len(held) > 0
}

// lease describes the Service's lease, if it has or waits for an address from DHCP.
func (e *explainer) lease() {
	switch c := service.Leased(e.svc); {
	case c == nil || e.Observes():
	case c.Status == metav1.ConditionTrue:
		e.ok("Lease", c.Message)
	case c.Status == metav1.ConditionFalse:
		f := leaseFinding(e.svc)
		e.step(Step{Title: "Lease", Verdict: VerdictWarning, Text: f.Message}, f.Remedy)
	default:
		e.step(Step{Title: "Lease", Verdict: VerdictUnknown, Text: c.Message})
	}
}

// endpoints checks the endpoints of the Service, and whether only their nodes can announce it.
func (e *explainer) endpoints() {
	if e.skip(Step{Title: "Endpoints"}, InputEndpointSlices) {
		return
	}
	found, ready, total, nodes := 0, 0, 0, map[string]bool{}
	for _, slice := range e.EndpointSlices {
		if slice.Namespace != e.svc.Namespace || slice.Labels[discoveryv1.LabelServiceName] != e.svc.Name {
			continue
		}
		found++
		for _, ep := range slice.Endpoints {
			total++
			if ep.Conditions.Ready == nil || *ep.Conditions.Ready {
				ready++
				if ep.NodeName != nil {
					nodes[*ep.NodeName] = true
				}
			}
		}
	}
	local := e.svc.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal
	step := Step{Title: "Endpoints", Verdict: VerdictOK, Text: fmt.Sprintf("%d of %d are ready, on %s", ready, total, cmp.Or(list(slices.Sorted(maps.Keys(nodes))), "no node"))}
	advice := ""
	switch {
	case found == 0 && len(e.svc.Spec.Selector) == 0:
		step.Verdict, step.Text = VerdictUnknown, "the Service has no selector and no EndpointSlice, so every node may announce it"
		advice = "unless another program serves it, as Cilium does for its gateways, create an EndpointSlice: kube-proxy rejects the connections"
	case total == 0:
		step.Verdict, step.Text = VerdictFailed, "no pod matches the Service's selector"
		advice = "check spec.selector of the Service, and whether pods with these labels run in its namespace"
	case ready == 0:
		step.Verdict = VerdictFailed
		advice = e.remedy(problem.Unannounced.Of(v1beta1.ReasonNoEndpoints))
	case local && len(nodes) == 0:
		step.Verdict = VerdictUnknown
		step.Text += "; externalTrafficPolicy is Local, but the endpoints name no node, so every node may announce it"
		advice = "unless another program serves it, as Cilium does for its gateways, set externalTrafficPolicy: Cluster: kube-proxy drops its traffic"
	case local:
		step.Text += "; externalTrafficPolicy is Local, so only these nodes can announce it"
	}
	e.step(step, advice)
}

func (e *explainer) conclude() {
	s := &e.out
	switch s.Verdict {
	case VerdictOK:
		s.Summary = "no problems found"
		if e.caveat != "" {
			s.Summary += ", but " + e.caveat
		}
	case VerdictUnknown:
		s.Summary = "no problems found, but some steps could not be checked"
	case VerdictWarning:
		s.Summary = "no step failed, but something needs attention"
	default:
		for _, step := range s.Steps {
			if step.Verdict == VerdictFailed {
				s.Summary = "failed at: " + step.Title
				if step.Address != "" {
					s.Summary += " of " + step.Address
				}
				break
			}
		}
	}
}
