package kube

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"heraldlb.io/herald/internal/idle"
)

// The Secret that speakers use to encrypt and authenticate gossip.
const (
	GossipSecret    = "herald-gossip"
	GossipSecretKey = "key"
)

// EnsureGossipSecret creates the speakers' Secret if it does not exist, and reports whether it did. So an installation needs
// only the manifests. It never changes an existing Secret, because speakers that start later need the same key as the others.
//
// The value is 32 random bytes in base64 (44 characters), which can be copied to the Secret of another cluster. Speakers derive
// their key from the text.
func (c *Client) EnsureGossipSecret(ctx context.Context, namespace string) (created bool, err error) {
	err = c.Core.Get().Namespace(namespace).Resource("secrets").Name(GossipSecret).Do(ctx).Error()
	if err == nil {
		return false, nil
	}
	if !apierrors.IsNotFound(err) {
		return false, fmt.Errorf("get Secret %s/%s: %w", namespace, GossipSecret, err)
	}
	var key [32]byte
	rand.Read(key[:]) // never fails
	err = c.Core.Post().Namespace(namespace).Resource("secrets").Param("fieldManager", fieldManager).Body(&corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{
			Name:   GossipSecret,
			Labels: map[string]string{"app.kubernetes.io/name": "herald", "app.kubernetes.io/managed-by": fieldManager},
		},
		Type: corev1.SecretTypeOpaque,
		Data: map[string][]byte{GossipSecretKey: []byte(base64.StdEncoding.EncodeToString(key[:]))},
	}).Do(ctx).Error()
	if apierrors.IsAlreadyExists(err) {
		return false, nil // by another controller
	}
	if err != nil {
		return false, fmt.Errorf("create Secret %s/%s: %w", namespace, GossipSecret, err)
	}
	return true, nil
}

// ReadGossipSecret returns the key in the cache of an informer for the speakers' Secret.
func ReadGossipSecret(informer cache.SharedIndexInformer) ([]byte, error) {
	if !informer.HasSynced() {
		return nil, fmt.Errorf("secret %s has not been read yet", GossipSecret)
	}
	for _, obj := range informer.GetStore().List() {
		secret, ok := obj.(*corev1.Secret)
		if !ok {
			continue
		}
		key, ok := secret.Data[GossipSecretKey]
		if !ok {
			return nil, fmt.Errorf("secret %s/%s has no %q: delete it and restart the controller, which then makes a new one", secret.Namespace, secret.Name, GossipSecretKey)
		}
		return key, nil
	}
	return nil, fmt.Errorf("secret %s not found; the controller creates it when it starts", GossipSecret)
}

// secretPause is the pause between attempts of ProvideGossipSecret.
const secretPause = 2 * time.Second

// ProvideGossipSecret repeats EnsureGossipSecret until it succeeds or ctx is done.
func (c *Client) ProvideGossipSecret(ctx context.Context, namespace string, logger log.Logger) {
	lastError := ""
	for {
		created, err := c.EnsureGossipSecret(ctx, namespace)
		if created {
			level.Info(logger).Log("msg", "created the speakers' gossip key", "secret", namespace+"/"+GossipSecret)
		}
		if err == nil || ctx.Err() != nil {
			return
		}
		if err.Error() != lastError {
			lastError = err.Error()
			level.Warn(logger).Log("msg", "cannot create the gossip key; speakers without one wait", "err", err)
		}
		idle.Sleep(ctx, secretPause)
	}
}
