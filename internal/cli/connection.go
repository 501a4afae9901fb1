package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"time"

	"github.com/spf13/pflag"
	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"heraldlb.io/herald/internal/cmdline"
	"heraldlb.io/herald/internal/kube"
)

// requestTimeout is the default of --request-timeout.
const requestTimeout = 20 * time.Second

// connection contains the flags for the API server and for Herald's place in the cluster.
type connection struct {
	rules     clientcmd.ClientConfigLoadingRules
	overrides clientcmd.ConfigOverrides
	herald    string // namespace
	source    string // of the configuration; empty: the controller's setting
	configMap string
	dial      func(ctx context.Context, network, address string) (net.Conn, error)
}

func (c *connection) flags(f *pflag.FlagSet) {
	c.rules = *clientcmd.NewDefaultClientConfigLoadingRules()
	f.StringVar(&c.rules.ExplicitPath, "kubeconfig", "", "kubeconfig `file`. Empty: use the environment variable KUBECONFIG, ~/.kube/config, or the pod's service account")
	clientcmd.BindOverrideFlags(&c.overrides, f, clientcmd.RecommendedConfigOverrideFlags(""))
	f.StringVar(&c.herald, "herald-namespace", "herald-system", "namespace in which Herald is installed")
	f.StringVar(&c.source, "config-source", "", "where the configuration is: crd or configmap. Empty: use the controller's setting")
	f.StringVar(&c.configMap, "config-map", "herald-config", "`name` of the ConfigMap with the configuration")
}

var errNoCluster = errors.New("no cluster selected: use --kubeconfig, the environment variable KUBECONFIG, or --server")

// apiClient also reads Deployments and DaemonSets. The other programs do not need these types.
type apiClient struct {
	*kube.Client
	Apps rest.Interface
}

// client returns a client for single requests. It does not connect yet.
func (c *connection) client() (*apiClient, *rest.Config, error) {
	return c.clientWithTimeout(requestTimeout)
}

// clientWithTimeout returns a client with this default of --request-timeout. Watches need 0, which means no timeout.
func (c *connection) clientWithTimeout(timeout time.Duration) (*apiClient, *rest.Config, error) {
	cfg, err := c.config().ClientConfig()
	if clientcmd.IsEmptyConfig(err) {
		return nil, nil, errNoCluster
	}
	if err != nil {
		return nil, nil, fmt.Errorf("find the API server: %w", err)
	}
	if cfg.Timeout == 0 {
		cfg.Timeout = timeout
	}
	cfg.UserAgent, cfg.QPS = "heraldctl/"+cmdline.Version(), -1
	cfg.Dial = c.dial
	client, err := kube.NewClient(cfg, cfg.UserAgent)
	if err != nil {
		return nil, nil, err
	}
	apps, err := kube.GroupClient(cfg, appsv1.SchemeGroupVersion, appsv1.AddToScheme)
	if err != nil {
		return nil, nil, err
	}
	return &apiClient{client, apps}, cfg, nil
}

func (c *connection) config() clientcmd.ClientConfig {
	return clientcmd.NewNonInteractiveDeferredLoadingClientConfig(&c.rules, &c.overrides)
}

// namespace returns the namespace for names without one.
func (c *connection) namespace() (string, error) {
	namespace, _, err := c.config().Namespace()
	if clientcmd.IsEmptyConfig(err) {
		return "", errNoCluster
	}
	if err != nil {
		return "", fmt.Errorf("find the namespace: %w", err)
	}
	return namespace, nil
}

// clarify adds the action, the meaning and a solution to an error of the API server.
func clarify(doing string, err error) error {
	var unreachable *url.Error
	switch {
	case apierrors.IsForbidden(err):
		return fmt.Errorf("%s: permission denied: %w; request a ClusterRole that grants it (herald-view, with the Role of that name in Herald's namespace, covers all read-only commands), or use another --context", doing, err)
	case apierrors.IsUnauthorized(err):
		return fmt.Errorf("%s: authentication failed: %w; log in again, or use another --context", doing, err)
	case isUnknownKind(err):
		return fmt.Errorf("%s: the API server does not serve this kind: install Herald's CustomResourceDefinitions with make install, its manifest or its chart", doing)
	case errors.As(err, &unreachable):
		return fmt.Errorf("%s: no answer from the API server: %w; start it, or see --kubeconfig, --context and --server. "+
			"While it is down, announcements continue, and new Services wait", doing, err)
	}
	return fmt.Errorf("%s: %w", doing, err)
}
