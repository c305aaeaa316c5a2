package harness;

import java.lang.reflect.Method;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.message.CreateAclsRequestData;
import org.apache.kafka.common.message.CreateAclsResponseData;
import org.apache.kafka.common.message.DeleteAclsRequestData;
import org.apache.kafka.common.message.DeleteAclsResponseData;
import org.apache.kafka.common.message.DescribeAclsRequestData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.CreateAclsRequest;
import org.apache.kafka.common.requests.CreateAclsResponse;
import org.apache.kafka.common.requests.DeleteAclsRequest;
import org.apache.kafka.common.requests.DeleteAclsResponse;
import org.apache.kafka.common.requests.DescribeAclsRequest;
import org.apache.kafka.common.requests.DescribeAclsResponse;
import org.apache.kafka.metadata.authorizer.ClusterMetadataAuthorizer;
import org.apache.kafka.server.authorizer.AclCreateResult;
import org.apache.kafka.server.authorizer.AclDeleteResult;

/** Stands for a node's authorizer. It reads and changes ACLs, and decides nothing. */
final class AuthorizerStub extends Stub {
    private static final int VERSION = 3;

    AuthorizerStub(Node node) {
        super(node);
    }

    Plugin<ClusterMetadataAuthorizer> asPlugin() {
        return Plugin.wrapInstance(as(ClusterMetadataAuthorizer.class), null, "authorizer.class.name");
    }

    @Override
    Object value(Method method, Object[] args) {
        return switch (method.getName()) {
            case "acls" -> describe((AclBindingFilter) args[0]);
            case "createAcls" -> create((List<?>) args[1]);
            case "deleteAcls" -> delete((List<?>) args[1]);
            default -> throw unknown(method);
        };
    }

    private List<AclBinding> describe(AclBindingFilter filter) {
        DescribeAclsRequestData request = new DescribeAclsRequest.Builder(filter).build().data();
        DescribeAclsResponse response = node.anyClient().send(request, VERSION, DescribeAclsResponse.class);
        return DescribeAclsResponse.aclBindings(response.acls());
    }

    private List<CompletableFuture<AclCreateResult>> create(List<?> bindings) {
        var request = new CreateAclsRequestData().setCreations(
            bindings.stream().map(AclBinding.class::cast).map(CreateAclsRequest::aclCreation).toList());
        return node.anyClient().send(request, VERSION, CreateAclsResponse.class).results().stream()
            .map(AuthorizerStub::created)
            .map(CompletableFuture::completedFuture)
            .toList();
    }

    private List<CompletableFuture<AclDeleteResult>> delete(List<?> filters) {
        var request = new DeleteAclsRequestData().setFilters(
            filters.stream().map(AclBindingFilter.class::cast).map(DeleteAclsRequest::deleteAclsFilter).toList());
        return node.anyClient().send(request, VERSION, DeleteAclsResponse.class).filterResults().stream()
            .map(AuthorizerStub::deleted)
            .map(CompletableFuture::completedFuture)
            .toList();
    }

    private static AclCreateResult created(CreateAclsResponseData.AclCreationResult result) {
        Errors error = Errors.forCode(result.errorCode());
        if (error != Errors.NONE) {
            return new AclCreateResult(error.exception(result.errorMessage()));
        }
        return AclCreateResult.SUCCESS;
    }

    private static AclDeleteResult deleted(DeleteAclsResponseData.DeleteAclsFilterResult result) {
        Errors error = Errors.forCode(result.errorCode());
        if (error != Errors.NONE) {
            return new AclDeleteResult(error.exception(result.errorMessage()));
        }
        return new AclDeleteResult(result.matchingAcls().stream()
            .map(DeleteAclsResponse::aclBinding)
            .map(AclDeleteResult.AclBindingDeleteResult::new)
            .toList());
    }
}
