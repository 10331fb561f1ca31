{{/* Fills in the templates in values, once: the result may be a template for another program. */}}
{{- define "kvorum.fillValues" -}}
{{- if not (get .Values "kvorum/filled") -}}
{{- $_ := set .Values "kvorum/filled" true -}}
{{- /* Not URLs: a backup must stay where it is. */ -}}
{{- $free := list
  "commonLabels" "commonAnnotations" "podLabels" "podAnnotations" "service.annotations" "resizeJob.podAnnotations"
  "serviceMonitor.labels" "prometheusRule.labels" "extraArgs" "extraEnv" "extraVolumes" "extraVolumeMounts"
  "affinity" "nodeSelector" "tolerations" "topologySpreadConstraints" "tls.certManager.dnsNames"
-}}
{{- $names := list
  "image.pullSecrets" "serviceAccountName" "priorityClassName" "tls.secretName" "tls.peerSecretName"
  "tls.certManager.issuerRef.name" "auth.rootPasswordSecretName" "auth.jwtSecretName"
  "backup.credentialsSecretName" "backup.encryptionSecretName" "backup.claimName" "restore.claimName"
-}}
{{- range $path := concat $free $names -}}
{{- $holder := $.Values -}}
{{- range initial (splitList "." $path) -}}
{{- $holder = get $holder . | default dict -}}
{{- end -}}
{{- $key := last (splitList "." $path) -}}
{{- if contains "{{" (get $holder $key | toJson) -}}
{{- $value := (include "kvorum.fill" (list (get $holder $key) $) | fromJson).value -}}
{{- if has $path $names -}}
{{- range ternary $value (list $value) (kindIs "slice" $value) -}}
{{- /* An empty name would switch TLS or users off. */ -}}
{{- if not (include "kvorum.isName" .) -}}
{{- fail (printf "%s: its template gives %q, which is not a name" $path .) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- $_ := set $holder $key $value -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "kvorum.isName" -}}
{{ if and (kindIs "string" .) (regexMatch "^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$" (toString .)) }}true{{ end }}
{{- end -}}

{{/*
Takes a list: a value and the root. Gives {"value": …}. Vault and Prometheus have templates of the
same syntax, so a string is Helm's only if it uses Helm's objects or "include", or begins with quoted braces.
*/}}
{{- define "kvorum.fill" -}}
{{- $value := first . -}}
{{- $root := last . -}}
{{- if kindIs "map" $value -}}
{{- $value = dict -}}
{{- range $key, $item := first . -}}
{{- $_ := set $value (include "kvorum.fill" (list $key $root) | fromJson).value (include "kvorum.fill" (list $item $root) | fromJson).value -}}
{{- end -}}
{{- else if kindIs "slice" $value -}}
{{- $value = list -}}
{{- range first . -}}
{{- $value = append $value (include "kvorum.fill" (list . $root) | fromJson).value -}}
{{- end -}}
{{- else if kindIs "string" $value -}}
{{- $usesHelm := `\{\{([^}]*[\s(|])?(\$?\.(Release|Values|Chart|Capabilities|Template)\.|include\s+"|template\s+"(common|kvorum)\.)` -}}
{{- $quotesBraces := "^\\s*\\{\\{-?\\s*(printf?\\s+)?[\"`]\\s*\\{\\{" -}}
{{- if or (regexMatch $quotesBraces $value) (and (regexMatch $usesHelm $value) (not (include "kvorum.isForeign" (list $value $root)))) -}}
{{- $value = tpl ($value | replace `"common.names.fullname"` `"kvorum.name"` | replace `"common.names.namespace"` `"kvorum.namespace"`) $root -}}
{{- end -}}
{{- end -}}
{{ dict "value" $value | toJson }}
{{- end -}}

{{/*
Takes a list: a string and the root. Gives "true" if it uses something that Helm lacks here, so that
filling it in would fail: another program's variable or field, a missing value, or a parent's template without a parent.
*/}}
{{- define "kvorum.isForeign" -}}
{{- $root := last . -}}
{{- $actions := join " " (regexFindAll `(?s)\{\{.*?\}\}` (regexReplaceAll "`[^`]*`" (first .) "") -1) -}}
{{- $code := regexReplaceAll `"(\\.|[^"\\])*"` $actions "" -}}
{{- $isForeign := and (regexMatch `\$\w` $code) (not (contains ":=" $code)) -}}
{{- range regexFindAll `[\s({|$]\.[A-Z]\w*` $code -1 -}}
{{- if not (regexMatch `\.(Release|Values|Chart|Capabilities|Template|Files)$` .) }}{{ $isForeign = true }}{{ end -}}
{{- end -}}
{{- range regexFindAll `\.Values(\.\w+)+` $code -1 -}}
{{- $value := $root.Values -}}
{{- range rest (rest (splitList "." .)) -}}
{{- if not (kindIs "map" $value) }}{{ $isForeign = true }}{{ else }}{{ $value = index $value . }}{{ end -}}
{{- end -}}
{{- end -}}
{{- if not (contains "/charts/" $root.Template.BasePath) -}}
{{- range regexFindAll `(include|template)\s+"[^"]*"` $actions -1 -}}
{{- if not (regexMatch `"(kvorum\..*|common\.names\.(fullname|namespace))"` .) }}{{ $isForeign = true }}{{ end -}}
{{- end -}}
{{- end -}}
{{ if $isForeign }}true{{ end }}
{{- end -}}

{{- define "kvorum.namespace" -}}
{{ .Release.Namespace }}
{{- end -}}

{{/*
The global values belong to the parent, which may give them any shape. Gives the registry and the
names of pull secrets that this chart understands, and the values that it has ignored.
*/}}
{{- define "kvorum.globals" -}}
{{- $found := dict "registry" "" "pullSecrets" list -}}
{{- with .Values.global.imageRegistry -}}
{{- $registry := include "kvorum.globalText" (list . $) -}}
{{- if regexMatch `^[\w[][\w.:\]-]*(/[\w.-]+)*/?$` $registry -}}
{{- $_ := set $found "registry" (trimSuffix "/" $registry) -}}
{{- else -}}
{{- $_ := set $found "ignoresRegistry" true -}}
{{- end -}}
{{- end -}}
{{- with .Values.global.imagePullSecrets -}}
{{- range ternary . (list .) (kindIs "slice" .) -}}
{{- $name := . -}}
{{- if kindIs "map" . }}{{ $name = get . "name" }}{{ end -}}
{{- $name = include "kvorum.globalText" (list $name $) -}}
{{- if include "kvorum.isName" $name -}}
{{- $_ := set $found "pullSecrets" (append $found.pullSecrets $name) -}}
{{- else -}}
{{- $_ := set $found "ignoresPullSecret" true -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{ toJson $found }}
{{- end -}}

{{/* Takes a list: a value and the root. A template that needs more than .Release may only work in the parent. */}}
{{- define "kvorum.globalText" -}}
{{- $text := first . -}}
{{- if kindIs "string" $text -}}
{{- if not (contains "{{" (regexReplaceAll `\{\{\s*\$?\.Release\.Name(space)?\s*\}\}` $text "")) -}}
{{ tpl $text (last .) }}
{{- end -}}
{{- end -}}
{{- end -}}
