package harness;

import java.lang.reflect.Method;
import java.util.Properties;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.requests.DescribeConfigsResponse.ConfigSource;
import org.apache.kafka.coordinator.group.GroupConfig;

/** Stands for a broker's group coordinator and its manager of group settings. */
final class GroupsStub extends Stub {
    GroupsStub(Node node) {
        super(node);
    }

    @Override
    Object value(Method method, Object[] args) {
        return switch (method.getName()) {
            case "groupConfig" -> groupConfig((String) args[0]);
            case "groupMetadataTopicConfigs" -> offsetsTopicSettings();
            default -> throw unknown(method);
        };
    }

    private GroupConfig groupConfig(String group) {
        Properties own = node.anyClient().settings(ConfigResource.Type.GROUP, group, ConfigSource.GROUP_CONFIG::equals);
        return own.isEmpty() ? null : new GroupConfig(own);
    }

    /** Tests create __consumer_offsets with these. */
    private Properties offsetsTopicSettings() {
        var settings = new Properties();
        settings.put("cleanup.policy", "compact");
        settings.put("compression.type", "producer");
        settings.put("segment.bytes", node.config.getInt("offsets.topic.segment.bytes").toString());
        return settings;
    }
}
