package kube

import (
	"context"
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
)

// SpeakerPods returns the pod templates of the speakers' DaemonSets in a namespace, except for DaemonSets that are being deleted.
func (c *Client) SpeakerPods(ctx context.Context, namespace string) (pods []corev1.PodSpec, err error) {
	// Only the template is decoded, so that the types of group apps are not linked into the program.
	text, err := c.Core.Get().AbsPath("/apis/apps/v1").Namespace(namespace).Resource("daemonsets").
		Param("labelSelector", "app.kubernetes.io/name=herald,app.kubernetes.io/component=speaker").
		SetHeader("Accept", "application/json").Do(ctx).Raw()
	if err != nil {
		return nil, fmt.Errorf("read the DaemonSets in namespace %s: %w", namespace, err)
	}
	var list struct {
		Items []struct {
			Metadata struct{ DeletionTimestamp string }
			Spec     struct{ Template corev1.PodTemplateSpec }
		}
	}
	if err := json.Unmarshal(text, &list); err != nil {
		return nil, fmt.Errorf("read the DaemonSets in namespace %s: %w", namespace, err)
	}
	for _, d := range list.Items {
		if d.Metadata.DeletionTimestamp == "" {
			pods = append(pods, d.Spec.Template.Spec)
		}
	}
	return pods, nil
}

// NamespaceEnds reports whether a namespace is being deleted.
func (c *Client) NamespaceEnds(ctx context.Context, name string) (bool, error) {
	var n corev1.Namespace
	if err := c.Core.Get().Resource("namespaces").Name(name).Do(ctx).Into(&n); err != nil {
		return false, fmt.Errorf("read namespace %s: %w", name, err)
	}
	return n.DeletionTimestamp != nil, nil
}

// PodEnds reports whether a pod is being deleted.
func (c *Client) PodEnds(ctx context.Context, namespace, name string) (bool, error) {
	var p corev1.Pod
	if err := c.Core.Get().Namespace(namespace).Resource("pods").Name(name).Do(ctx).Into(&p); err != nil {
		return false, fmt.Errorf("read pod %s/%s: %w", namespace, name, err)
	}
	return p.DeletionTimestamp != nil, nil
}
