"""Nova's fake hypervisor with snapshot support. A snapshot is an image of a few bytes."""
import io

from nova.image import glance
from nova.virt import fake

# FakeDriver generates a new node identity at each start, so newer releases refuse to restart with it.
Fake = getattr(fake, 'FakeDriverWithoutFakeNodes', fake.FakeDriver)


class BedDriver(Fake):
    def snapshot(self, context, instance, image_id, update_task_state):
        super().snapshot(context, instance, image_id, update_task_state)
        images = glance.API()
        metadata = {'name': images.get(context, image_id)['name'], 'disk_format': 'raw', 'container_format': 'bare', 'properties': {}}
        images.update(context, image_id, metadata, io.BytesIO(b'not a disk'))
