package problem

// Check is a line of heraldctl doctor. Each problem belongs to one.
type Check struct {
	ID    string // scripts select a check by it, and older scripts by the Title, so neither may change
	Title string // what is true if the check finds nothing
	// DoctorOnly means that heraldctl status and the web page omit its problems.
	DoctorOnly bool
}

// Checks are all checks, in the order in which heraldctl doctor prints them.
var Checks []Check

func check(c Check) Check {
	Checks = append(Checks, c)
	return c
}

// The checks.
var (
	CheckKubernetes  = check(Check{ID: "KubernetesVersion", Title: "Kubernetes is new enough", DoctorOnly: true})
	CheckCRDs        = check(Check{ID: "CustomResourceDefinitions", Title: "CustomResourceDefinitions are installed"})
	CheckPermissions = check(Check{
		ID: "Permissions", Title: "Herald has the permissions that it needs", DoctorOnly: true,
	})
	CheckControllers = check(Check{ID: "Controllers", Title: "controllers are ready, and one is leading"})
	CheckPods        = check(Check{ID: "Pods", Title: "Herald's pods are running", DoctorOnly: true})
	CheckVersions    = check(Check{ID: "Versions", Title: "all programs have the same version", DoctorOnly: true})
	CheckSpeakers    = check(Check{ID: "Speakers", Title: "speakers reach each other and are ready"})
	CheckServicePath = check(Check{ID: "ServicePath", Title: "kube-proxy (or its replacement) is healthy"})
	CheckPackets     = check(Check{ID: "PacketsAccepted", Title: "kernels accept clients' packets (rp_filter)"})
	CheckReplies     = check(Check{ID: "ReturnRoutes", Title: "replies reach distant clients"})
	CheckStrictARP   = check(Check{
		ID: "StrictARP", Title: "kernels do not answer for Services' addresses (strict ARP)",
	})
	CheckConflicts = check(Check{ID: "AddressConflicts", Title: "no other host uses the addresses"})
	CheckOthers    = check(Check{
		ID: "OtherLoadBalancers", Title: "no other load balancer serves the same Services", DoctorOnly: true,
	})
	CheckEligible      = check(Check{ID: "EligibleNodes", Title: "at least one node may announce", DoctorOnly: true})
	CheckConfiguration = check(Check{ID: "Configuration", Title: "the configuration is accepted"})
	CheckEgress        = check(Check{ID: "Egress", Title: "pods use the addresses of Services as configured"})
	CheckActive        = check(Check{ID: "Active", Title: "Herald does not only observe"})
	CheckSessions      = check(Check{ID: "Sessions", Title: "BGP sessions are established"})
	CheckPools         = check(Check{ID: "Pools", Title: "pools have addresses for new Services"})
	CheckRequests      = check(Check{ID: "Requests", Title: "Services have the addresses that they request"})
	CheckReachability  = check(Check{ID: "Reachability", Title: "addresses are announced, and other nodes reach them"})
)
