package main

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"heraldlb.io/herald/internal/tools/registry"
)

// pullSecret returns the pull secret to apply, with the user's login. It is nil if the plan has none, or if the user
// has created it. With Helm, the user must: the chart would let speakers read the login.
func pullSecret(ctx context.Context, c *cluster, p *plan, r *registry.Registry) (*unstructured.Unstructured, error) {
	if p.pullSecret == "" || p.forHelm {
		return nil, nil
	}
	namespace := p.manifest.namespace()
	var existing corev1.Secret
	if err := readIfExists(ctx, c.core, namespace, "secrets", p.pullSecret, &existing); err != nil {
		return nil, err
	}
	if existing.Name != "" && !isInstallers(&existing) {
		return nil, nil
	}
	user, password, err := r.Login(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot fill the pull secret %s/%s: %w: create it with kubectl create secret docker-registry, "+
			"or set PULL_SECRET=none if nodes need no password", namespace, p.pullSecret, err)
	}
	encode := base64.StdEncoding.EncodeToString
	login := map[string]string{"auth": encode([]byte(user + ":" + password))}
	config, err := json.Marshal(map[string]any{"auths": map[string]any{r.Host(): login}})
	if err != nil {
		return nil, err
	}
	secret := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "v1",
		"kind":       "Secret",
		"type":       string(corev1.SecretTypeDockerConfigJson),
		"data":       map[string]any{corev1.DockerConfigJsonKey: encode(config)},
	}}
	secret.SetNamespace(namespace)
	secret.SetName(p.pullSecret)
	secret.SetLabels(map[string]string{labelManagedBy: managedByInstaller})
	return secret, nil
}
