##@ Releases

# The platforms of heraldctl.
PLATFORMS := linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64
# Where heraldctl's archives will be found.
DOWNLOADS ?= $(if $(SOURCE),$(SOURCE)/releases/download/$(VERSION))

.PHONY: release
release: ## build a release into dist/VERSION/; set VERSION=v1.2.3 and REGISTRY=host/path
	@[[ "$(VERSION)" =~ ^v[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?$$ ]] || { echo "VERSION is required: make release VERSION=v1.2.3"; exit 1; }
	@[ -z "$$(git status --porcelain)" ] || { echo "the tree has uncommitted changes: commit them first"; exit 1; }
	@rm -rf dist/$(VERSION)
	@$(GO) run ./internal/tools/oci/mkrelease $(RELEASE) -arch $(ARCHS) -downloads "$(DOWNLOADS)" -platforms "$(PLATFORMS)" -out dist/$(VERSION) $(RELEASE_FLAGS)

.PHONY: publish
publish: CHECK_FLAGS = -chart
publish: check-registry ## build the release of the tag that is checked out, and push its images and chart to REGISTRY
	@git tag --points-at HEAD | grep -qxF "$(VERSION)" || { echo "this commit does not have the tag $(VERSION): check out the tag of a release"; exit 1; }
	@$(MAKE) --no-print-directory release RELEASE_FLAGS="-publish $(PUSH)"

# Such as --key cosign.key. Without a key, cosign records the signer's identity in Sigstore's public log.
COSIGN_FLAGS ?=

.PHONY: sign
sign: ## sign what `make publish` has pushed, and the checksums, with cosign
	cosign sign --yes $(COSIGN_FLAGS) $$(sed 's/:[^:/]*@/@/' dist/$(VERSION)/digests.txt)
	cosign sign-blob --yes $(COSIGN_FLAGS) --bundle dist/$(VERSION)/SHA256SUMS.sigstore.json dist/$(VERSION)/SHA256SUMS
